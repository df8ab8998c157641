#include "cluster/recovery/recovery_plan.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "base/sorted_ids.h"

namespace multiraft::cluster {
namespace {

class RecoveryPlanner {
 public:
  RecoveryPlanner(const registry::RegistryView& view, const std::vector<NodeId>& lost,
                  const std::vector<NodeId>& answered)
      : view_(view), lost_(lost), answered_(answered) {}

  void consider(const registry::GroupRecord& group,
                const std::vector<const ReplicaReport*>& replicas);
  RecoveryPlan take() { return std::move(plan_); }

 private:
  bool is_lost(NodeId node) const { return contains(lost_, node) || !view_.node(node); }
  /// True if the voters can elect a leader once all nodes are up that are not lost.
  bool has_majority(const std::vector<ReplicaId>& voters) const {
    const auto left = std::count_if(voters.begin(), voters.end(),
                                    [&](ReplicaId voter) { return !is_lost(voter.node()); });
    return voters.empty() || static_cast<size_t>(left) > voters.size() / 2;
  }

  const registry::RegistryView& view_;
  const std::vector<NodeId>& lost_;
  const std::vector<NodeId>& answered_;
  RecoveryPlan plan_;
};

void RecoveryPlanner::consider(const registry::GroupRecord& group,
                               const std::vector<const ReplicaReport*>& replicas) {
  // An earlier recovery is under way, unless its survivor was lost meanwhile.
  if (group.takeover && !is_lost(group.takeover->from.node())) return;
  const ReplicaReport* newest = nullptr;
  for (const ReplicaReport* replica : replicas) {
    if (!replica->last_index || replica->voters.empty()) continue;  // It waits for its state.
    if (!newest || std::tie(newest->last_term, newest->last_index) <
                       std::tie(replica->last_term, replica->last_index)) {
      newest = replica;
    }
  }
  std::vector<NodeId> members;
  for (const registry::MemberRecord& m : group.members) insert_id(members, m.replica.node());
  std::vector<NodeId> lost;
  if (newest) {
    if (has_majority(newest->voters) && has_majority(newest->voters_outgoing)) return;
    for (const auto* voters : {&newest->voters, &newest->voters_outgoing}) {
      for (const ReplicaId voter : *voters) {
        insert_id(members, voter.node());
        if (is_lost(voter.node())) insert_id(lost, voter.node());
      }
    }
  }
  bool decided = true;
  for (const NodeId node : members) {
    if (is_lost(node) || contains(answered_, node)) continue;
    insert_id(plan_.silent, node);
    decided = false;
  }
  if (!decided) return;
  if (newest) {
    plan_.groups.push_back(
        {group.id, newest->replica, newest->last_term, newest->last_index, std::move(lost)});
  } else if (std::all_of(members.begin(), members.end(), [&](NodeId n) { return is_lost(n); })) {
    plan_.gone.push_back(group.id);
  }
}

}  // namespace

RecoveryPlan plan_recovery(const registry::RegistryView& view, const std::vector<NodeId>& lost,
                           const std::vector<NodeId>& answered,
                           const std::vector<ReplicaReport>& reports) {
  std::map<GroupId, std::vector<const ReplicaReport*>> by_group;
  for (const ReplicaReport& report : reports) by_group[report.group].push_back(&report);
  RecoveryPlanner planner(view, lost, answered);
  for (const registry::GroupRecord* group : view.groups()) {
    if (group->id != registry::kRegistryGroup && !group->is_reserved()) {
      planner.consider(*group, by_group[group->id]);
    }
  }
  return planner.take();
}

}  // namespace multiraft::cluster
