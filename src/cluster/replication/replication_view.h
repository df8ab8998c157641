#pragma once
// The one definition of how well a group is replicated (docs/adr/0051-health.md). Health, the state
// of a group, readiness, ok-to-stop and the checks before membership changes all use it.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "nodes/report_table.h"
#include "registry/view.h"

namespace multiraft::cluster {

using CopyFilter = absl::FunctionRef<bool(const nodes::Copy&)>;

/// The number of voters that pass the filter, minus the quorum. In a joint configuration it is the
/// smaller result of the two halves. A negative number means that they are no quorum.
int spare_voters(const std::vector<nodes::Copy>& copies, CopyFilter counts);

struct GroupReplication {
  enum class State : uint8_t {
    kOk,
    kTooFewMembers,  ///< All members are current, but the group should have more.
    kMembersBehind,  ///< It works, but lacks a current copy.
    kCannotCommit,   ///< It has a leader, but no quorum of current voters.
    kNoLeader,
    kNoQuorum,  ///< Too many voters are down or have lost their disks.
  };
  /// Who has said which copies are current.
  enum class Source : uint8_t {
    kLeader,
    kMembers,  ///< The leader's report is missing or outdated, as just after an election.
  };

  State state = State::kOk;
  Source source = Source::kMembers;
  std::vector<nodes::Copy> copies;
  size_t listed_voters = 0;  ///< In the registry, without those that are leaving.
  size_t wanted_voters = 0;

  bool has_leader() const { return state < State::kNoLeader; }
  /// How many more voters may fail. Copies whose state is unknown count as failed.
  int failure_tolerance() const;
};

/// Everything about a node that decides the state of its copies.
struct NodeCondition {
  nodes::CopyState state = nodes::CopyState::kUnknown;  ///< No copy on the node is better.
  bool disk_low = false;
  uint32_t serial_floor = 0;
  std::shared_ptr<const nodes::ReplicationReport> replication;
  std::shared_ptr<const nodes::ReportTable::Entry> entry;

  /// True if both lead to the same results.
  friend bool operator==(const NodeCondition& a, const NodeCondition& b);
};

/// Combines the registry with the reports of the nodes, each of which it reads once, at the first
/// use. It sends no messages. Use it on one thread, while `view` and `reports` exist.
class ReplicationView {
 public:
  ReplicationView(const registry::RegistryView& view, const nodes::ReportTable& reports,
                  std::function<bool(NodeId)> is_dead);

  const registry::RegistryView& registry() const { return view_; }
  GroupReplication of(const registry::GroupRecord& group);
  const NodeCondition& condition(NodeId node);
  /// True only for group 1, if its members report that it has no keys and that they have seen
  /// no write. No client needs such a group.
  bool is_unused(const registry::GroupRecord& group);

 private:
  const std::vector<nodes::Copy>* reported_by_leader(const registry::GroupRecord& group);
  void list_members(const registry::GroupRecord& group, GroupReplication& result);
  void apply_condition(const registry::GroupRecord& group, nodes::Copy& copy);

  const registry::RegistryView& view_;
  const nodes::ReportTable& reports_;
  const std::function<bool(NodeId)> is_dead_;
  std::map<NodeId, NodeCondition> conditions_;
};

/// Whether the group has a leader, according to its voters. nullopt: too few have reported.
std::optional<bool> is_reported_as_led(const nodes::ReportTable& reports,
                                       const registry::RegistryView& view,
                                       const registry::GroupRecord& group);

}  // namespace multiraft::cluster
