#include "cluster/recovery/recovery_plan.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "base/sorted_ids.h"

namespace multiraft::cluster {
namespace {

/// Only a takeover brings a log this far (host/worker/worker_takeovers.cc).
constexpr LogIndex kRecoveredIndexMin{uint64_t{1} << 32};

class RecoveryPlanner {
 public:
  RecoveryPlanner(const registry::RegistryView& view, const std::vector<NodeId>& lost,
                  const std::vector<NodeId>& answered)
      : view_(view), lost_(lost), answered_(answered) {}

  void consider(const registry::GroupRecord& group,
                const std::vector<const ReplicaReport*>& replicas);
  /// After all groups were considered.
  void plan_gaps();
  RecoveryPlan take() { return std::move(plan_); }

 private:
  bool is_lost(NodeId node) const { return contains(lost_, node) || !view_.node(node); }
  bool is_lost(ReplicaId replica) const {
    return is_lost(replica.node()) || replica.serial() <= view_.node(replica.node())->serial_floor;
  }
  /// True if the voters can elect a leader once all nodes are up that are not lost.
  bool has_majority(const std::vector<ReplicaId>& voters) const {
    const auto left = std::count_if(voters.begin(), voters.end(),
                                    [&](ReplicaId voter) { return !is_lost(voter); });
    return voters.empty() || static_cast<size_t>(left) > voters.size() / 2;
  }
  bool is_gone(const registry::GroupRecord& group) const;
  void add_gap(std::string start, const std::string& end, const registry::RangeEntry* lost);

  const registry::RegistryView& view_;
  const std::vector<NodeId>& lost_;
  const std::vector<NodeId>& answered_;
  RecoveryPlan plan_;
  /// Reports of ranges that were or will be recovered. Other ranges cannot have missed a split.
  std::map<GroupId, const ReplicaReport*> borders_;
  const ReplicaReport* before_gap_ = nullptr;  ///< Of the last range with a copy in plan_gaps().
};

void RecoveryPlanner::consider(const registry::GroupRecord& group,
                               const std::vector<const ReplicaReport*>& replicas) {
  // An earlier recovery is under way, unless its survivor was lost meanwhile.
  if (group.takeover && !is_lost(group.takeover->from)) return;
  const ReplicaReport* newest = nullptr;
  for (const ReplicaReport* replica : replicas) {
    if (!replica->last_index || replica->voters.empty()) continue;  // It waits for its state.
    if (view_.is_removed(group.id, replica->replica)) continue;
    if (!newest || std::tie(newest->last_term, newest->last_index) <
                       std::tie(replica->last_term, replica->last_index)) {
      newest = replica;
    }
  }
  if (newest && newest->last_index >= kRecoveredIndexMin) borders_[group.id] = newest;
  std::vector<NodeId> members;
  for (const registry::MemberRecord& m : group.members) insert_id(members, m.replica.node());
  std::vector<NodeId> lost;
  if (newest) {
    if (has_majority(newest->voters) && has_majority(newest->voters_outgoing)) return;
    for (const auto* voters : {&newest->voters, &newest->voters_outgoing}) {
      for (const ReplicaId voter : *voters) {
        insert_id(members, voter.node());
        if (is_lost(voter)) insert_id(lost, voter.node());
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
    borders_[group.id] = newest;
    plan_.groups.push_back(
        {group.id, newest->replica, newest->last_term, newest->last_index, std::move(lost)});
  } else if (is_gone(group)) {
    plan_.gone.push_back(group.id);
  }
}

/// For a group of which no node reports a state. Members that wait for theirs do not save it.
bool RecoveryPlanner::is_gone(const registry::GroupRecord& group) const {
  std::vector<ReplicaId> voters;
  for (const registry::MemberRecord& member : group.members) {
    // A founder needs nobody to get its state; its node is about to create it.
    if (group.is_founder(member.replica) && !is_lost(member.replica)) return false;
    if (member.voter && member.confirmed) voters.push_back(member.replica);
  }
  return group.takeover || !has_majority(voters);
}

void RecoveryPlanner::plan_gaps() {
  if (view_.ranges().size() == 0) return;
  std::string next;  // The first key behind the ranges so far.
  view_.ranges().for_each([&](const registry::RangeEntry& range) {
    if (next < range.start) add_gap(next, range.start, nullptr);
    if (contains(plan_.gone, range.group)) {
      add_gap(range.start, range.end, &range);
    } else {
      const auto found = borders_.find(range.group);
      before_gap_ = found == borders_.end() ? nullptr : found->second;
    }
    next = range.end;
  });
  if (!next.empty()) add_gap(next, {}, nullptr);
}

/// A survivor that has missed a split still has the keys of the range that the split made.
void RecoveryPlanner::add_gap(std::string start, const std::string& end,
                              const registry::RangeEntry* lost) {
  registry::FillGap gap{std::move(start), end};
  if (lost) std::tie(gap.lost, gap.lost_version) = std::tie(lost->group, lost->version);
  const ReplicaReport* heir = before_gap_;
  if (heir && heir->version > 0 && (heir->end.empty() || heir->end > gap.start)) {
    const bool has_all = heir->end.empty() || (!end.empty() && end <= heir->end);
    gap.heir = heir->group;
    if (!has_all) gap.end = heir->end;
    plan_.gaps.push_back(std::move(gap));
    if (has_all) return;
    gap = {heir->end, end};
  }
  gap.nodes = answered_;
  plan_.gaps.push_back(std::move(gap));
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
  planner.plan_gaps();
  return planner.take();
}

bool is_recovery_under_way(const registry::RegistryView& view, const std::vector<NodeId>& live) {
  bool is_under_way = false;
  view.for_each_group([&](const registry::GroupRecord& group) {
    if (const auto& takeover = group.takeover) {
      const NodeId node = takeover->from.node();
      is_under_way |= contains(live, node) && view.node(node) &&
                      takeover->from.serial() > view.node(node)->serial_floor;
    }
    if (!group.range || !group.range->offspring) return;
    // Only a range that is recovered already can report its split.
    const auto has_majority = [&](const registry::GroupRecord& range) {
      int balance = 0;
      for (const registry::MemberRecord& m : range.members) {
        if (m.voter && m.confirmed) balance += contains(live, m.replica.node()) ? 1 : -1;
      }
      return balance > 0;
    };
    is_under_way |= has_majority(group) && !has_majority(*view.group(group.range->offspring));
  });
  return is_under_way;
}

}  // namespace multiraft::cluster
