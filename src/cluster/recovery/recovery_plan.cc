#include "cluster/recovery/recovery_plan.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "base/assert.h"
#include "base/feature.h"
#include "base/sorted_ids.h"
#include "base/span.h"

namespace multiraft::cluster {
namespace {

/// Only a takeover brings a log this far (host/worker/worker_takeovers.cc).
constexpr LogIndex kRecoveredIndexMin{uint64_t{1} << 32};

using Reports = std::vector<const ReplicaReport*>;

/// Among equal logs the lowest id wins, so that concurrent requests choose the same survivor.
bool has_newer_log(const ReplicaReport& report, const ReplicaReport* other) {
  return !other || std::tie(other->last_term, other->last_index, report.replica) <
                       std::tie(report.last_term, report.last_index, other->replica);
}

/// The copy with the newest boundaries among those that have the key; null if there is none.
const ReplicaReport* newest_with_key(const Reports& copies, const std::string& key) {
  const ReplicaReport* newest = nullptr;
  for (const ReplicaReport* copy : copies) {
    if (copy->has_key(key) && (!newest || newest->version < copy->version)) newest = copy;
  }
  return newest;
}

class RecoveryPlanner {
 public:
  RecoveryPlanner(const registry::RegistryView& view, const std::vector<NodeId>& lost,
                  const std::vector<NodeId>& answered, const std::vector<ReplicaReport>& reports)
      : view_(view), lost_(lost), answered_(answered), reports_(reports) {}

  void consider(const registry::GroupRecord& group,
                const std::vector<const ReplicaReport*>& replicas);
  // After all groups were considered:
  void hold_parents();
  void plan_gaps(const std::vector<ReplicaReport>& remnants);
  RecoveryPlan take() { return std::move(plan_); }

 private:
  bool is_lost(NodeId node) const { return contains(lost_, node) || !view_.node(node); }
  bool is_lost(ReplicaId replica) const {
    return is_lost(replica.node()) || replica.serial() <= view_.node(replica.node())->serial_floor;
  }
  static bool has_majority(const std::vector<ReplicaId>& voters, const auto& remains) {
    const auto left = std::ranges::count_if(voters, remains);
    return voters.empty() || static_cast<size_t>(left) > voters.size() / 2;
  }
  bool is_gone(const registry::GroupRecord& group, const Reports& replicas) const;
  bool is_destroyed(GroupId group, ReplicaId replica, const Reports& replicas) const;
  bool can_elect(const ReplicaReport& report, const Reports& replicas) const;
  const ReplicaReport* choose_source(registry::FillGap& gap);
  void add_gap(std::string start, const std::string& end, const registry::RangeEntry* lost);

  const registry::RegistryView& view_;
  const std::vector<NodeId>& lost_;
  const std::vector<NodeId>& answered_;
  const std::vector<ReplicaReport>& reports_;
  RecoveryPlan plan_;
  /// Reports of ranges that were or will be recovered. Other ranges cannot have missed a split.
  std::map<GroupId, const ReplicaReport*> borders_;
  const ReplicaReport* before_gap_ = nullptr;  ///< Of the last range with a copy in plan_gaps().
  Reports uncut_;  ///< Ranges that have missed splits, and still have the keys of other ranges.
  Reports remnants_;
  /// Groups to recover whose copies may be narrower once a snapshot is installed.
  std::set<GroupId> installing_;
};

void RecoveryPlanner::consider(const registry::GroupRecord& group,
                               const std::vector<const ReplicaReport*>& replicas) {
  // An earlier recovery is under way, unless its survivor was lost meanwhile.
  if (group.takeover && !is_lost(group.takeover->from)) return;
  const ReplicaReport* newest = nullptr;
  // The replica with the newest log may not have applied the last change of members yet. If another
  // one has, its configuration decides whether the group has a majority.
  const ReplicaReport* current = nullptr;
  bool is_provisional = false;
  const auto destroyed = [&](ReplicaId id) { return is_destroyed(group.id, id, replicas); };
  for (const ReplicaReport* replica : replicas) {
    if (!replica->last_index || replica->voters.empty()) continue;  // It waits for its state.
    if (view_.is_removed(group.id, replica->replica)) continue;
    // The registry accepts no other replica as a survivor.
    if (!group.member(replica->replica) && !group.takeover &&
        !view_.is_unlisted(group, replica->replica)) {
      if (can_elect(*replica, replicas)) return;
      continue;
    }
    is_provisional |= replica->is_installing();
    if (has_newer_log(*replica, newest)) newest = replica;
    const bool is_outdated = std::ranges::any_of(replica->voters, destroyed) ||
                             std::ranges::any_of(replica->voters_outgoing, destroyed);
    if (!is_outdated && has_newer_log(*replica, current)) current = replica;
  }
  if (newest && newest->last_index >= kRecoveredIndexMin) borders_[group.id] = newest;
  std::vector<NodeId> members;
  for (const registry::MemberRecord& m : group.members) insert_id(members, m.replica.node());
  std::vector<NodeId> lost;
  if (newest) {
    if (!group.takeover && can_elect(current ? *current : *newest, replicas)) return;
    for (const registry::MemberRecord& m : group.members) {
      if (m.voter && m.confirmed && is_lost(m.replica)) insert_id(lost, m.replica.node());
    }
    for (const auto* voters : {&newest->voters, &newest->voters_outgoing}) {
      for (const ReplicaId voter : *voters) {
        if (!destroyed(voter)) insert_id(members, voter.node());
        if (is_lost(voter)) insert_id(lost, voter.node());
      }
    }
  }
  // A lost registry may have moved the group to any node.
  if (std::ranges::any_of(group.members, [this](const registry::MemberRecord& member) {
        return view_.precedes_restoration(member.replica);
      })) {
    for (const registry::NodeRecord& node : view_.nodes()) insert_id(members, node.id);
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
    if (is_provisional) installing_.insert(group.id);
    plan_.groups.push_back({group.id, newest->replica, newest->last_term, newest->last_index,
                            std::move(lost), is_provisional});
  } else if (is_gone(group, replicas)) {
    plan_.gone.push_back(group.id);
  }
}

/// True for a replica that no longer exists, although its node may be alive.
bool RecoveryPlanner::is_destroyed(GroupId group, ReplicaId replica,
                                   const Reports& replicas) const {
  if (view_.is_removed(group, replica)) return true;
  // A lost registry may have removed it. Then only its node can tell.
  return view_.precedes_restoration(replica) && contains(answered_, replica.node()) &&
         std::ranges::none_of(replicas, [&](const auto* each) { return each->replica == replica; });
}

/// True if the configuration in `report` has a majority once all nodes are up that are not lost.
bool RecoveryPlanner::can_elect(const ReplicaReport& report, const Reports& replicas) const {
  const auto remains = [&](ReplicaId voter) {
    return !is_lost(voter) && !is_destroyed(report.group, voter, replicas);
  };
  return has_majority(report.voters, remains) && has_majority(report.voters_outgoing, remains);
}

/// For a group of which no node reports a state. Members that wait for theirs do not save it.
bool RecoveryPlanner::is_gone(const registry::GroupRecord& group, const Reports& replicas) const {
  // A member of a new range may still be waiting for its parent's split.
  const auto has_parent = [&](ReplicaId id) {
    return group.range && std::ranges::any_of(reports_, [&](const ReplicaReport& other) {
             return other.replica.node() == id.node() && other.has_key(group.range->start);
           });
  };
  const auto remains = [&](ReplicaId id) {
    return !is_lost(id) && (!is_destroyed(group.id, id, replicas) || has_parent(id));
  };
  std::vector<ReplicaId> voters;
  for (const registry::MemberRecord& member : group.members) {
    // A founder needs nobody to get its state; its node is about to create it.
    if (group.is_founder(member.replica) &&
        (member.confirmed ? remains(member.replica) : !is_lost(member.replica)))
      return false;
    if (member.voter && member.confirmed) voters.push_back(member.replica);
  }
  return group.takeover || !has_majority(voters, remains);
}

/// A takeover applies the whole log. A split in it would drop the keys of a range that is being
/// installed on the same node, and these are the last copy if that installation fails. Parents on
/// other nodes wait too, which only delays them.
void RecoveryPlanner::hold_parents() {
  std::vector<std::string> starts;
  for (const RecoveryPlan::Group& planned : plan_.groups) {
    const auto& range = view_.group(planned.group)->range;
    if (planned.is_provisional && range) starts.push_back(range->start);
  }
  for (RecoveryPlan::Group& planned : plan_.groups) {
    planned.is_provisional |= std::ranges::any_of(starts, [&](const std::string& start) {
      return borders_.at(planned.group)->has_key(start);
    });
  }
}

void RecoveryPlanner::plan_gaps(const std::vector<ReplicaReport>& remnants) {
  if (view_.ranges().size() == 0) return;
  for (const ReplicaReport& remnant : remnants) {
    const registry::NodeRecord* node = view_.node(remnant.replica.node());
    if (node && node->state == registry::NodeState::kMember) remnants_.push_back(&remnant);
  }
  std::string next;  // The first key behind the ranges so far.
  view_.ranges().for_each([&](const registry::RangeEntry& range) {
    if (next < range.start) add_gap(next, range.start, nullptr);
    if (contains(plan_.gone, range.group)) {
      add_gap(range.start, range.end, &range);
    } else {
      const auto found = borders_.find(range.group);
      const bool is_known = found != borders_.end() && !installing_.contains(range.group);
      before_gap_ = is_known ? found->second : nullptr;
      if (before_gap_ && is_behind(*before_gap_, range.version, range.end) &&
          has_feature(view_.cluster_version(), Feature::kRecoveryMarks)) {
        uncut_.push_back(before_gap_);
      }
    }
    next = range.end;
  });
  if (!next.empty()) add_gap(next, {}, nullptr);
}

/// Decides who gets the gap, and returns the copy that has its first key, if there is one. A
/// survivor that has missed a split still has the keys of the range that the split made.
const ReplicaReport* RecoveryPlanner::choose_source(registry::FillGap& gap) {
  if (before_gap_ && before_gap_->has_key(gap.start)) {
    gap.heir = before_gap_->group;
    return before_gap_;
  }
  const ReplicaReport* uncut = newest_with_key(uncut_, gap.start);
  if (uncut) plan_.gaps_ready = std::min(plan_.gaps_ready, plan_.gaps.size());
  const ReplicaReport* source = uncut ? uncut : newest_with_key(remnants_, gap.start);
  if (source) plan_.refilled.insert(gap.start);
  gap.nodes = source ? std::vector{source->replica.node()} : answered_;
  return source;
}

void RecoveryPlanner::add_gap(std::string start, const std::string& end,
                              const registry::RangeEntry* lost) {
  registry::FillGap gap{std::move(start), end};
  if (lost) std::tie(gap.lost, gap.lost_version) = std::tie(lost->group, lost->version);
  const ReplicaReport* source = choose_source(gap);
  const bool has_all = !source || !ends_before(source->end, end);
  if (!has_all) gap.end = source->end;
  plan_.gaps.push_back(std::move(gap));
  if (!has_all) add_gap(source->end, end, nullptr);
}

}  // namespace

registry::FillGap command_for_gap(const registry::RegistryView& view, const RecoveryPlan& plan,
                                  size_t gap, uint64_t now_ms) {
  registry::FillGap command = plan.gaps[gap];
  if (!command.heir && !plan.refilled.contains(command.start) &&
      has_feature(view.cluster_version(), Feature::kAcceptedLosses)) {
    command.emptied_ms = std::max<uint64_t>(now_ms, 1);
  }
  return command;
}

RecoveryPlan plan_recovery(const registry::RegistryView& view, const std::vector<NodeId>& lost,
                           const std::vector<NodeId>& answered,
                           const std::vector<ReplicaReport>& reports,
                           const std::vector<ReplicaReport>& remnants) {
  MR_ASSERT(is_id_set(lost));
  MR_ASSERT(is_id_set(answered));
  std::map<GroupId, std::vector<const ReplicaReport*>> by_group;
  for (const ReplicaReport& report : reports) by_group[report.group].push_back(&report);
  RecoveryPlanner planner(view, lost, answered, reports);
  for (const registry::GroupRecord* group : view.groups()) {
    if (group->id != registry::kRegistryGroup && !group->is_reserved()) {
      planner.consider(*group, by_group[group->id]);
    }
  }
  planner.hold_parents();
  planner.plan_gaps(remnants);
  RecoveryPlan plan = planner.take();
  MR_ASSERT(std::ranges::is_sorted(plan.groups, {}, &RecoveryPlan::Group::group));
  MR_ASSERT(is_id_set(plan.gone));
  for (const RecoveryPlan::Group& each : plan.groups) {
    MR_ASSERT_MSG(!contains(plan.gone, each.group), "a group with a copy counts as gone");
  }
  return plan;
}

ReplicaId lossless_survivor(const registry::GroupRecord& group,
                            const std::vector<ReplicaReport>& stopped) {
  const ReplicaReport* newest = nullptr;
  std::set<ReplicaId> stopped_ids;
  // The survivor becomes a voter that stays, and the source of all other copies.
  const auto rank = [&](const ReplicaReport& report) {
    const registry::MemberRecord& member = *group.member(report.replica);
    return std::tuple(report.last_term, report.last_index, !member.leaving, member.voter,
                      -int64_t{report.replica.serial()});
  };
  for (const ReplicaReport& report : stopped) {
    if (!group.member(report.replica) || report.voters.empty() || report.is_installing()) continue;
    stopped_ids.insert(report.replica);
    if (!newest || rank(*newest) < rank(report)) newest = &report;
  }
  if (!newest) return {};
  // A registry that was created again from an old copy may lack voters.
  const auto is_listed = [&](ReplicaId id) { return group.member(id) != nullptr; };
  if (!std::ranges::all_of(newest->voters, is_listed) ||
      !std::ranges::all_of(newest->voters_outgoing, is_listed)) {
    return {};
  }
  // During a change of members, several configurations may be in use. So a stopped member counts
  // only if it votes in all of them, and a running member counts if it may vote in any.
  size_t blocking = 0;
  size_t running = 0;
  for (const registry::MemberRecord& member : group.members) {
    const bool votes = contains(newest->voters, member.replica);
    if (stopped_ids.contains(member.replica)) {
      if (votes && member.voter && member.confirmed) ++blocking;
      continue;
    }
    // The role of an unconfirmed member is changing, or changing back. Only a future voter that the
    // log does not know yet has certainly never voted.
    const bool is_learner = member.confirmed && !member.voter;
    const bool is_new =
        !member.confirmed && member.voter && !contains(newest->learners, member.replica);
    const bool may_have_voted = member.leaving || !(is_learner || is_new);
    if (votes || may_have_voted || contains(newest->voters_outgoing, member.replica)) ++running;
  }
  return blocking >= running ? newest->replica : ReplicaId();
}

bool is_recovery_under_way(const registry::RegistryView& view, const std::vector<NodeId>& live,
                           bool only_ranges) {
  bool is_under_way = false;
  view.for_each_group([&](const registry::GroupRecord& group) {
    if (only_ranges && !group.range) return;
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
