#pragma once
// Makes the replicas on this node match the registry.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <absl/container/flat_hash_map.h>

#include "cluster/common/node_context.h"
#include "cluster/common/node_files.h"
#include "cluster/members/birth_wait.h"
#include "cluster/recovery/copy_saver.h"
#include "kv/range_descriptor.h"

namespace multiraft::cluster {

/// Creates and destroys this node's replicas of user groups, by NodeContext::followed.
///
/// The serial floor: before a replica is destroyed, a durable limit is raised to its serial number,
/// and replicas with numbers up to that limit are never created. So an old replica cannot come back
/// empty, even if a restart begins with an old state of the registry (trap 27). This requires that
/// all older replicas that are still wanted exist already. Therefore replicas are created in the
/// order of their serial numbers, and a destruction waits until all older ones are created.
///
/// A replica that a recovery has replaced is set aside before it is destroyed. A node that is no
/// longer registered destroys nothing.
class ReplicaReconciler {
 public:
  /// `changed` is called when a replica was created or destroyed.
  ReplicaReconciler(NodeContext& context, NodeFiles& files, CopySaver& saver, Task changed)
      : context_(context), files_(files), saver_(saver), changed_(std::move(changed)) {}

  /// The replicas in the log at the start.
  void recovered(const std::vector<std::pair<GroupId, ReplicaId>>& replicas);
  /// The registry has changed this group.
  void update(GroupId group);
  /// Call this with each change of the registry. A group can come and go between two states that
  /// this node sees, so no change names it: after a restart, or by a split and a merge.
  void update_unlisted();
  /// Call this after the updates of one change of the registry.
  void advance();
  /// A split has created a replica here.
  void born(GroupId group, ReplicaId replica);
  /// Another node says that the replica was removed from its group.
  void removed(GroupId group, ReplicaId replica);

  /// This node's replica of the group; 0 if there is none.
  ReplicaId hosted(GroupId group) const;
  /// The groups with a replica on this node, ascending.
  std::vector<GroupId> hosted_groups() const;
  /// True if the replica here was removed from its group, or a recovery is replacing it.
  bool is_outdated(GroupId group, const registry::RegistryView& view) const;
  /// True if that replica exists here, or one of its group is being created or destroyed.
  bool holds(GroupId group, ReplicaId replica) const;
  /// True if that replica exists here and nothing has begun to destroy it.
  bool stays(GroupId group, ReplicaId replica) const;
  /// The lowest serial number still to be created here; the largest number if there is none.
  uint32_t oldest_wanted() const { return wanted_.empty() ? UINT32_MAX : wanted_.begin()->first; }
  /// True if nothing is left to be created.
  bool up_to_date() const;

 private:
  struct Local {
    ReplicaId hosted;
    ReplicaId wanted;  ///< To be created, if necessary after the hosted one is destroyed.
    ReplicaId told_removed;
    bool doomed = false;
    bool busy = false;       ///< Being created or destroyed.
    bool failed = false;     ///< The last attempt failed; tried again after a while.
    bool inspected = false;  ///< It was removed, and inspect() is finding out whether it may go.
    bool unknown = false;    ///< The registry lacks its range, which was reported.
    /// A split is expected to create the replica: do not create it before this time.
    std::optional<env::MonotonicTime> born_until = {};
    BirthWait birth = {};
  };

  ReplicaId choose(const registry::GroupRecord& record, const registry::RegistryView& view) const;
  void set_wanted(GroupId group, Local& local, ReplicaId wanted);
  bool awaits_birth(Local& local, const registry::GroupRecord& record);
  void wait_for_birth(Local& local);
  void look_at_parent(Local& local, const registry::GroupRecord& record);
  void create(GroupId group, Local& local, const registry::RegistryView& view);
  /// Replaces the replica of a recovered group by one that continues with its state.
  void take_over(GroupId group, Local& local);
  void created(GroupId group, ReplicaId replica, const Status& status);
  bool is_removed(GroupId group, const Local& local) const;
  void doom(GroupId group, Local& local);
  /// A removed replica of a range stays while this node needs its rows.
  void inspect(GroupId range);
  void inspect_frozen(GroupId range, const kv::Freeze& frozen);
  void inspect_restored(GroupId range, const kv::RangeDescriptor& state);
  void inspected(GroupId range, bool may_go);
  void destroy_doomed();
  void destroy(GroupId group);

  NodeContext& context_;
  NodeFiles& files_;
  CopySaver& saver_;
  Task changed_;
  absl::flat_hash_map<GroupId, Local> local_;
  std::map<uint32_t, GroupId> wanted_;  ///< By serial number.
  std::map<uint32_t, GroupId> doomed_;
  std::set<GroupId> unlisted_;  ///< Groups with a replica here that the registry did not have.
  bool retry_scheduled_ = false;
};

}  // namespace multiraft::cluster
