#include "cluster/replication/progress_tracker.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <utility>

#include "base/sorted_ids.h"

namespace multiraft::cluster {
namespace {

nodes::CopyState state_at_leader(const host::ReplicaProgress& leader,
                                 const raft::MemberProgress& member, LogIndex due) {
  using nodes::CopyState;
  if (member.id == leader.leading->id) return CopyState::kCurrent;
  // A leader that is awake clears recent_active at each check of its quorum, so that flag alone
  // would make every member look unreachable for a moment.
  if (!member.recent_active && (leader.hibernates || member.missed_check)) {
    return CopyState::kUnreachable;
  }
  if (member.state == raft::ProgressState::kSnapshot || member.next_index < leader.first_index) {
    return CopyState::kNeedsSnapshot;
  }
  const bool keeps_up =
      member.state == raft::ProgressState::kReplicate && member.match_index >= due;
  // An overloaded leader drops messages and then probes its members, while they keep committing.
  const bool commits = leader.group_commit > due && member.match_index >= leader.group_commit;
  return keeps_up || commits ? CopyState::kCurrent : CopyState::kBehind;
}

}  // namespace

bool ProgressTracker::update(const host::ProgressChanges& changes, env::MonotonicTime now) {
  bool changed = !changes.removed.empty();
  for (const GroupId group : changes.removed) {
    replicas_.erase(group);
    unwell_.erase(group);
    set_lineup(group, {});
  }
  for (const host::ReplicaProgress& replica : changes.replicas) {
    const auto [entry, is_new] = replicas_.try_emplace(replica.group);
    Verdict verdict = assess(replica, now, entry->second);
    excuse(replica, is_new, now, entry->second, verdict);
    if (!is_new && verdict == entry->second.verdict) continue;
    changed = true;
    if (verdict.has_leader && verdict.caught_up && !verdict.stopped) {
      unwell_.erase(replica.group);
    } else {
      unwell_.insert(replica.group);
    }
    set_lineup(replica.group, verdict.copies);
    entry->second.verdict = std::move(verdict);
  }
  has_started_ = true;
  return changed;
}

void ProgressTracker::excuse(const host::ReplicaProgress& replica, bool is_new,
                             env::MonotonicTime now, Tracked& tracked, Verdict& verdict) const {
  const bool was_well = std::exchange(tracked.was_well, verdict.caught_up);
  constexpr env::MonotonicTime kOnceItHasState{INT64_MAX};
  if (is_new && has_started_) tracked.excused_until = kOnceItHasState;
  if (tracked.excused_until == kOnceItHasState && !replica.has_state) {
    // Its leader reports that it needs a snapshot. A report of its own would outlast its promotion.
    verdict.caught_up = !replica.stopped;
    verdict.has_leader |= is_new;  // The leader adds it only after it has been created.
    return;
  }
  if (tracked.excused_until == kOnceItHasState || (was_well && !verdict.has_leader)) {
    tracked.excused_until = now + kElectionAllowedNs;
  }
  const bool is_new_leader = !verdict.copies.empty() && tracked.verdict.copies.empty();
  // A member that really lags says so itself.
  if (is_new_leader && has_started_) tracked.members_due_at = now + kElectionAllowedNs;
  // A replica that hibernates is not reported again, so its grace would never end.
  if (replica.hibernates || !replica.has_state || replica.stopped) return;
  if (now < tracked.excused_until) verdict.has_leader = verdict.caught_up = true;
  if (now >= tracked.members_due_at) return;
  for (nodes::Copy& copy : verdict.copies) {
    if (copy.state == nodes::CopyState::kBehind) copy.state = nodes::CopyState::kCurrent;
  }
}

ProgressTracker::Verdict ProgressTracker::assess(const host::ReplicaProgress& replica,
                                                 env::MonotonicTime now, Tracked& tracked) {
  // Without a leader, the replica did not know how far its group had come. And a replica that
  // hibernates will not be reported again. In both cases an earlier index would hide a lag.
  const bool starts_over =
      !std::exchange(tracked.had_leader, replica.has_leader) || replica.hibernates;
  if (starts_over) tracked.next_due = replica.group_commit;
  if (starts_over || now - tracked.advanced_at >= kLagAllowedNs) {
    tracked.due = std::exchange(tracked.next_due, replica.group_commit);
    tracked.advanced_at = now;
  }
  const LogIndex reached = starts_over ? replica.commit : replica.applied;

  Verdict verdict;
  verdict.has_leader = replica.has_leader;
  verdict.stopped = replica.stopped;
  verdict.caught_up =
      replica.has_leader && replica.has_state && !replica.stopped && reached >= tracked.due;
  if (!replica.leading) return verdict;
  const raft::ConfState& conf = replica.leading->conf_state;
  for (const raft::MemberProgress& member : replica.leading->members) {
    verdict.copies.push_back({member.id.node(), contains(conf.voters, member.id),
                              contains(conf.voters_outgoing, member.id),
                              state_at_leader(replica, member, tracked.due)});
  }
  return verdict;
}

void ProgressTracker::set_lineup(GroupId group, const std::vector<nodes::Copy>& copies) {
  if (const auto led = led_.find(group); led != led_.end()) {
    if (--led->second->second == 0) lineups_.erase(led->second);
    led_.erase(led);
  }
  if (copies.empty()) return;
  const auto lineup = lineups_.try_emplace(copies).first;
  ++lineup->second;
  led_.emplace(group, lineup);
}

nodes::ReplicationReport ProgressTracker::report() const {
  nodes::ReplicationReport result;
  for (const GroupId group : unwell_) {
    if (!replicas_.at(group).verdict.caught_up) result.behind.push_back(group);
  }
  absl::flat_hash_map<const Lineups::value_type*, uint32_t> indexes;
  result.led.reserve(led_.size());
  for (const auto& [group, lineup] : led_) {
    const auto [index, is_new] =
        indexes.try_emplace(&*lineup, static_cast<uint32_t>(result.lineups.size()));
    if (is_new) result.lineups.push_back({lineup->first});
    result.led.push_back({group, index->second});
  }
  return result;
}

std::vector<GroupId> ProgressTracker::leaderless() const {
  std::vector<GroupId> groups;
  for (const GroupId group : unwell_) {
    if (!replicas_.at(group).verdict.has_leader) groups.push_back(group);
  }
  return groups;
}

uint64_t ProgressTracker::stopped() const {
  return static_cast<uint64_t>(std::ranges::count_if(
      unwell_, [this](GroupId group) { return replicas_.at(group).verdict.stopped; }));
}

}  // namespace multiraft::cluster
