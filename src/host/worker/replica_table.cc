#include "host/worker/replica_table.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/small_limits.h"
#include "host/succession.h"

namespace multiraft::host {

Replica* ReplicaTable::find(GroupId group) const {
  const auto found = replicas_.find(group.value);
  return found == replicas_.end() ? nullptr : found->second.get();
}

Replica* ReplicaTable::find(GroupId group, ReplicaId replica) const {
  Replica* const found = find(group);
  return found && found->replica() == replica ? found : nullptr;
}

std::vector<Replica*>& ReplicaTable::slice_of(GroupId group) {
  return tick_slices_[succession_score(group, NodeId()) % kTickSlices];
}

void ReplicaTable::tick_next_slice(env::MonotonicTime now, const TickSlowdown& slowdown) {
  std::vector<Replica*>& slice = tick_slices_[next_slice_];
  next_slice_ = (next_slice_ + 1) % kTickSlices;
  // By index: the tick of one replica may bring others back into this slice.
  for (size_t i = 0, end = slice.size(); i < end; ++i) {
    if (slowdown.has_turn(i) || slice[i]->needs_every_tick()) slice[i]->tick();
  }
  for (size_t i = 0; i < slice.size(); ++i) {
    Replica* const replica = slice[i];
    if (!slowdown.has_turn(i)) continue;
    replica->scheduling.ticking = replica->needs_ticks();
    if (replica->scheduling.ticking) continue;
    fell_asleep_.insert(replica->id());
    note_rest(replica->id(), now);
  }
  std::erase_if(slice, [](const Replica* replica) { return !replica->scheduling.ticking; });
}

/// With more events than replicas, a list of all replicas costs no more.
void ReplicaTable::note_rest(GroupId group, env::MonotonicTime now) {
  constexpr size_t kRestsMin = 256;
  rests_.push_back({now, group});
  while (rests_.size() > limit_of("rests of replicas", std::max(kRestsMin, size()))) {
    rests_after_ = rests_.front().at;
    rests_.pop_front();
  }
}

AwakeGroups ReplicaTable::awake_since(env::MonotonicTime since) const {
  AwakeGroups awake{.groups = {}, .is_all = since <= rests_after_};
  if (awake.is_all) {
    for (const Replica* replica : in_order_) awake.groups.push_back(replica->id());
    return awake;
  }
  for (auto rest = rests_.rbegin(); rest != rests_.rend() && rest->at >= since; ++rest) {
    awake.groups.push_back(rest->group);
  }
  for (const std::vector<Replica*>& slice : tick_slices_) {
    for (const Replica* replica : slice) awake.groups.push_back(replica->id());
  }
  std::ranges::sort(awake.groups);
  awake.groups.erase(std::ranges::unique(awake.groups).begin(), awake.groups.end());
  return awake;
}

size_t ReplicaTable::ticking() const {
  size_t count = 0;
  for (const std::vector<Replica*>& slice : tick_slices_) count += slice.size();
  return count;
}

void ReplicaTable::add(std::unique_ptr<Replica> replica) {
  const GroupId group = replica->id();
  const auto after = [](GroupId wanted, const Replica* r) { return wanted < r->id(); };
  in_order_.insert(std::upper_bound(in_order_.begin(), in_order_.end(), group, after),
                   replica.get());
  slice_of(group).push_back(replica.get());
  if (replica->unfilled()) unfilled_.insert(group);
  const bool added = replicas_.emplace(group.value, std::move(replica)).second;
  MR_ASSERT_MSG(added, "two replicas of one group");
}

std::unique_ptr<Replica> ReplicaTable::remove(GroupId group, env::MonotonicTime now) {
  const auto found = replicas_.find(group.value);
  MR_ASSERT(found != replicas_.end());
  std::unique_ptr<Replica> replica = std::move(found->second);
  replicas_.erase(found);
  if (const auto led = led_by_.find(replica->known_leader().node().value); led != led_by_.end()) {
    led->second.erase(group);
  }
  unfilled_.erase(group);
  stopped_.erase(group);
  removed_.push_back(group);
  note_rest(group, now);
  for (std::vector<Replica*>* list : {&in_order_, &slice_of(group)}) {
    std::erase(*list, replica.get());
  }
  return replica;
}

void ReplicaTable::clear() {
  in_order_.clear();
  for (std::vector<Replica*>& slice : tick_slices_) slice.clear();
  replicas_.clear();
}

void ReplicaTable::leader_changed(const Replica& replica, ReplicaId before) {
  const ReplicaId leader = replica.known_leader();
  if (leader == before) return;
  if (before != raft::kNoReplica) led_by_[before.node().value].erase(replica.id());
  if (leader != raft::kNoReplica) led_by_[leader.node().value].insert(replica.id());
}

std::vector<Replica*> ReplicaTable::led_by(NodeId node) const {
  std::vector<Replica*> replicas;
  const auto led = led_by_.find(node.value);
  if (led == led_by_.end()) return replicas;
  replicas.reserve(led->second.size());
  for (const GroupId group : led->second) replicas.push_back(find(group));
  std::sort(replicas.begin(), replicas.end(),
            [](const Replica* a, const Replica* b) { return a->id() < b->id(); });
  return replicas;
}

void ReplicaTable::count(NodeId self, HostStats& stats) {
  stats.groups = size();
  stats.groups_hibernating = size() - ticking();
  uint64_t with_leader = 0;
  for (const auto& [node, groups] : led_by_) {
    with_leader += groups.size();
    if (node == self.value) stats.groups_led = groups.size();
  }
  stats.groups_without_leader = stats.groups - with_leader;
  std::erase_if(unfilled_, [this](GroupId group) { return !find(group)->unfilled(); });
  stats.groups_unfilled = unfilled_.size();
  stats.replicas_stopped = stopped_.size();
}

void ReplicaTable::take_progress(ProgressChanges& out) {
  for (const GroupId group : std::exchange(removed_, {})) out.removed.push_back(group);
  // Listeners act in this order, and that of a hash table would differ between two simulations.
  std::vector<GroupId> asleep(fell_asleep_.begin(), fell_asleep_.end());
  fell_asleep_ = {};
  std::ranges::sort(asleep);
  for (const GroupId group : asleep) {
    const Replica* replica = find(group);
    if (replica && !replica->scheduling.ticking) out.replicas.push_back(replica->progress());
  }
  for (const std::vector<Replica*>& slice : tick_slices_) {
    for (const Replica* replica : slice) out.replicas.push_back(replica->progress());
  }
}

}  // namespace multiraft::host
