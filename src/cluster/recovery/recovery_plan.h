#pragma once
// Which groups have lost their majority for good, and what each can continue from. Pure.

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "cluster/recovery/replica_reports.h"
#include "multiraft/types.h"
#include "registry/command.h"
#include "registry/view.h"

namespace multiraft::cluster {

struct RecoveryPlan {
  struct Group {
    GroupId group;
    ReplicaId survivor;  ///< The replica with the newest log.
    Term last_term;
    LogIndex last_index;
    std::vector<NodeId> lost;  ///< Nodes of its former voters, ascending.
    /// A replica with some of its keys is installing a snapshot. Nobody may take over until that
    /// has succeeded or failed, because only then is it known which copy is the newest.
    bool is_provisional = false;
    friend bool operator==(const Group&, const Group&) = default;
  };
  std::vector<Group> groups;  ///< Ids ascend, also below.
  std::vector<GroupId> gone;  ///< No replica is left of them.
  /// Nodes that are neither lost nor answer, and may have a replica of one of these groups: nothing
  /// can be decided without them.
  std::vector<NodeId> silent;
  /// Who gets the keys of the ranges that are gone, and those that no range has. In the order of
  /// the keys, in which they have to be proposed.
  std::vector<registry::FillGap> gaps = {};
  /// The first keys of those gaps whose new ranges are filled from remnants (remnants.h).
  std::set<std::string> refilled = {};
  /// The gaps from this position on have to wait until a recovered range has saved its remnant.
  size_t gaps_ready = SIZE_MAX;
  // -- Not set by plan_recovery():
  NodeId registry_survivor = {};          ///< Group 0 is created again from this node's copy; or 0.
  std::vector<NodeId> removed = {};       ///< Lost nodes that leave the cluster.
  std::vector<GroupId> unavailable = {};  ///< Groups with a copy that do not serve yet.
  bool is_complete = true;  ///< False: the time ran out, and the request has to be repeated.
  friend bool operator==(const RecoveryPlan&, const RecoveryPlan&) = default;
};

/// `lost`: by an operator's word. `answered`: nodes whose replicas are in `reports`. Both ascend.
/// A node that is not registered counts as lost, as does a replica that was removed or whose disk
/// was replaced.
///
/// A group is recovered only if the nodes that are not lost have no majority of it, in either half
/// of a joint configuration. Its replica with the highest (term, index) at the end of its log has
/// everything that was acknowledged and is left anywhere (thesis 3.6.1: up-to-date logs).
RecoveryPlan plan_recovery(const registry::RegistryView& view, const std::vector<NodeId>& lost,
                           const std::vector<NodeId>& answered,
                           const std::vector<ReplicaReport>& reports,
                           const std::vector<ReplicaReport>& remnants = {});

/// The replica with the newest log among those in `stopped`, if the group can commit nothing
/// without them; otherwise 0. That log has every committed entry. The reports must show the last
/// configuration of each log, and `group` must be newer than they are.
ReplicaId lossless_survivor(const registry::GroupRecord& group,
                            const std::vector<ReplicaReport>& stopped);

/// True while the registry expects something that changes the plan: a survivor on one of the
/// `live` nodes is taking over, or a range has yet to say whether it has split.
bool is_recovery_under_way(const registry::RegistryView& view, const std::vector<NodeId>& live,
                           bool only_ranges = false);

/// The command for one of the plan's gaps. It closes the keys if they start empty.
registry::FillGap command_for_gap(const registry::RegistryView& view, const RecoveryPlan& plan,
                                  size_t gap, uint64_t now_ms);

}  // namespace multiraft::cluster
