// What a worker does when other nodes die, fall silent or return: it wakes groups that hibernate,
// and lets them elect in an orderly way (trap 48).

#include <algorithm>
#include <map>
#include <utility>

#include "base/coverage.h"
#include "host/worker/worker.h"

namespace multiraft::host {

void Worker::on_pulse(NodeId from, const wire::Pulse& pulse) { node_.pulses.received(from, pulse); }

void Worker::exchange_pulses() {
  nodes::PulseBoard& board = node_.pulses;
  if (!disk_.stalled()) board.worker_is_well(index_, now());
  // While this worker is late too, the cause is overload, for which other nodes grant a grace
  // period. Replicas yield only at the beginning, because a worker may hang on all nodes.
  const env::MonotonicTime well_at = board.all_well_at();
  is_falling_silent_ = now() - std::max(well_at, punctual_since_) >= options().election_ns &&
                       now() - well_at < 3 * options().election_ns;
  if (auto pulse = index_ == 0 ? board.next_pulse() : std::nullopt) {
    pulse->threads = static_cast<uint8_t>(node_.threads_in_use.load(std::memory_order_relaxed));
    node_.transport->worker(0).send_to_all(*pulse);
  }
  const nodes::PulseWatch::Changes changes = liveness_.tick(board.heard());
  for (const NodeId node : changes.silent) {
    // Replicas whose timers run slowly have not counted this silence themselves.
    const bool has_failed = slowdown_.is_active() && liveness_.grace_ticks(node) == 0;
    has_failed ? leaders_down(node) : leaders_silent(node);
    wake_groups_with(node);
  }
  for (const NodeId node : changes.fresh) wake_groups_with(node);
}

void Worker::wake_groups_with(NodeId node) {
  for (Replica* replica : replicas_.in_order()) {
    if (!replica->relies_on(node)) continue;
    // A group that has lost its leader is unavailable, so it must not wait for idle ones.
    const bool is_orphan = replica->core().role() != raft::Role::kLeader && is_silent(node);
    if (replica->core().hibernates() && !is_orphan) {
      wakes_.add(replica->id());
      continue;
    }
    replica->wake();
    replicas_.resume_ticks(*replica);
  }
  wake_queued_groups();
}

void Worker::wake_queued_groups() {
  wakes_.sweep(now(), [this](GroupId group) {
    const Replica* const replica = replicas_.find(group);
    return replica == nullptr || !replica->scheduling.ticking || replica->core().hibernates();
  });
  // After a restart of all nodes no group has a leader. Elect soon, but at different times, so that
  // the members of a group do not compete (trap 48).
  const auto at_once = static_cast<int64_t>(std::min(replicas_.size(), WakeQueue::kAwakeMax));
  const int64_t spread_ns = 3 * options().heartbeat_ns + at_once * env::kMillisecond / 4;
  while (const std::optional<GroupId> group = wakes_.next(now(), liveness_.is_behind())) {
    Replica* const replica = replicas_.find(*group);
    if (replica == nullptr) continue;
    if (std::exchange(replica->scheduling.is_dormant, false)) {
      replica->campaign_later(
          static_cast<int64_t>(random_.below(static_cast<uint64_t>(spread_ns))));
    } else {
      replica->wake();
    }
    replicas_.resume_ticks(*replica);
  }
}

bool Worker::is_connected(NodeId node) const {
  return node_.transport->contact(node).alive(now(), 2 * options().election_ns);
}

void Worker::note_stopped(const Replica& replica) {
  replicas_.note_stopped(replica.id());
  // The replica sends nothing any more, and its followers may hibernate.
  node_.pulses.begin_new_epoch();
}

void Worker::leaders_down(NodeId node) {
  const std::vector<Replica*> orphans = replicas_.led_by(node);
  for (Replica* replica : orphans) replica->leader_down(node);
  // The other members must notice the failure, too, before they vote.
  call_heirs(orphans, node, options().heartbeat_ns / 10);
}

void Worker::leaders_silent(NodeId node) {
  std::vector<Replica*> orphans;
  for (Replica* replica : replicas_.led_by(node)) {
    if (replica->core().hibernates()) MR_COVERAGE("hibernating group woken by a silent node");
    if (replica->leader_silent()) orphans.push_back(replica);
  }
  // The other members notice the silence at their own ticks, up to one interval later.
  call_heirs(orphans, node, options().heartbeat_ns * 5 / 4);
}

/// In each group one member campaigns after `delay_ns`. The next ones follow only if that had no
/// result in the time that this number of elections may take.
void Worker::call_heirs(const std::vector<Replica*>& orphans, NodeId gone, int64_t delay_ns) {
  struct Heir {
    CampaignQueue::Entry entry;
    uint32_t leaders_seen = 0;
  };
  std::map<size_t, std::vector<Heir>> heirs;
  // A drained node lets two other members try first.
  const size_t ranks_yielded = options().is_drained(options().identity.node) ? 2 : 0;
  for (const Replica* replica : orphans) {
    if (const auto rank = replica->rank_as_heir(gone)) {
      heirs[*rank + ranks_yielded].push_back(
          {{replica->id(), replica->replica()}, replica->leaders_seen()});
    }
  }
  const int64_t step_ns =
      3 * options().heartbeat_ns + static_cast<int64_t>(orphans.size()) * env::kMillisecond / 4;
  for (auto& [rank, entries] : heirs) {
    auto call = [this, called = std::move(entries)] {
      for (const auto& [entry, leaders_seen] : called) {
        Replica* const replica = find(entry.group, entry.replica);
        if (replica && replica->leaders_seen() == leaders_seen &&
            replica->core().leader() == raft::kNoReplica) {
          campaigns_.add(entry, replica->busy());
        }
      }
      start_campaigns();
    };
    executor_.run_at(now() + delay_ns + static_cast<int64_t>(rank) * step_ns,
                     if_alive(open_, std::move(call)));
  }
}

void Worker::leadership_changed(Replica& replica, ReplicaId leader_before) {
  replicas_.leader_changed(replica, leader_before);
  if (replica.known_leader() != raft::kNoReplica ||
      replica.core().role() == raft::Role::kFollower) {
    campaigns_.ended(replica.id());
    start_campaigns();
  }
}

void Worker::campaign(Replica& replica) {
  campaigns_.add({replica.id(), replica.replica()}, replica.busy());
  start_campaigns();
}

void Worker::start_campaigns() {
  while (auto next = campaigns_.next(now())) {
    Replica* const replica = find(next->group, next->replica);
    if (!replica || !replica->campaign()) campaigns_.ended(next->group);
  }
}

}  // namespace multiraft::host
