// The biased schedules. Each steers a run into a situation where one class of errors appears.

#include "base/coverage.h"
#include "world.h"

namespace multiraft::sim {

using raft::Role;

void World::steer(uint64_t step) {
  switch (settings_.schedule) {
    case Schedule::kFigure8:
      return steer_figure8(step);
    case Schedule::kAba:
      return steer_aba(step);
    case Schedule::kReconfiguration:
      return steer_reconfiguration(step);
    case Schedule::kSwizzle:
      return steer_swizzle(step);
    case Schedule::kLagging:
      return steer_lagging(step);
    case Schedule::kReadPause:
      return steer_read_pause(step);
    case Schedule::kLease:
      return steer_lease(step);
    case Schedule::kMinorityRead:
      return steer_minority_read(step);
    case Schedule::kSwarm:
    case Schedule::kCrashEveryWrite:
      return;
  }
}

/// Figure 8 of the Raft paper: a leader replicates to exactly one member and is lost. Another
/// leader without that entry is elected and lost, and the first one returns.
void World::steer_figure8(uint64_t step) {
  if (step % 12 != 0) return;
  Node* at = leader();
  switch (phase_ % 4) {
    case 0:
      if (!at) return;
      heal_network();
      for (auto& other : nodes_) {
        const bool the_one = other->id().value == at->id().value % nodes_.size() + 1;
        if (other.get() != at && !the_one) cut(at->id(), other->id(), true);
      }
      propose(*at);
      victim_ = at->id();
      break;
    case 1:
      crash(*nodes_[victim_.value - 1]);
      heal_network();
      // The member that has the entry stays out of the election.
      isolate(ReplicaId(victim_.value % nodes_.size() + 1), true);
      for (auto& other : nodes_) {
        if (other->alive() && other->id().value != victim_.value % nodes_.size() + 1) {
          other->core().campaign();
          take_ready(*other, true);
          break;
        }
      }
      break;
    case 2:
      if (at) propose(*at);
      break;
    default:
      MR_COVERAGE("figure 8");
      if (at && prng_.chance(0.7)) crash(*at);
      heal_network();
      for (auto& other : nodes_) restart(*other);
      nodes_[victim_.value - 1]->core().campaign();
      take_ready(*nodes_[victim_.value - 1], true);
  }
  ++phase_;
}

/// One replica still has a write pending while leaders change twice. Its late completion must not
/// count as the completion of a newer write at the same indexes.
void World::steer_aba(uint64_t step) {
  if (victim_ == ReplicaId{}) victim_ = random_node().id();
  Node& victim = *nodes_[victim_.value - 1];
  victim.slow_disk = step % 60 < 48;
  if (step % 60 == 48) {
    MR_COVERAGE("slow log writer over changes of leader");
    while (victim.alive() && !victim.appends.empty() && !checker_.failed()) complete_append(victim);
  }
  if (step % 16 != 0) return;
  Node& candidate = random_node();
  if (candidate.alive() && candidate.id() != victim_) {
    candidate.core().campaign();
    take_ready(candidate, true);
    if (Node* at = leader()) propose(*at);
  }
}

/// One voter applies late while the membership changes twice, and a partition cuts it
/// off.
void World::steer_reconfiguration(uint64_t step) {
  if (victim_ == ReplicaId{}) victim_ = ReplicaId(prng_.between(1, settings_.voters));
  nodes_[victim_.value - 1]->slow_apply = step % 80 < 60;
  if (step % 80 == 40) {
    MR_COVERAGE("membership changes over a stalled apply");
    partition();
  }
  if (step % 80 == 70) heal_network();
  if (step % 10 == 0) {
    if (Node* at = leader()) propose_change(*at);
  }
}

/// Cuts nodes off one after another, and reconnects them in another order.
void World::steer_swizzle(uint64_t step) {
  if (step % 15 != 0) return;
  Node& node = random_node();
  isolate(node.id(), (step / 15) % (2 * nodes_.size()) < nodes_.size());
}

/// A member misses so many entries that it needs a snapshot.
void World::steer_lagging(uint64_t step) {
  if (victim_ == ReplicaId{}) victim_ = random_node().id();
  const uint64_t at = step % 100;
  if (at == 0) isolate(victim_, true);
  if (at == 60) {
    for (auto& node : nodes_) compact(*node);
    isolate(victim_, false);
  }
  if (at < 60 && at % 4 == 0) {
    if (Node* now = leader()) propose(*now);
  }
}

/// A leader with open reads pauses while the others elect another one, and then continues.
void World::steer_read_pause(uint64_t step) {
  const uint64_t at = step % 70;
  if (at == 10) {
    if (Node* now = leader()) {
      victim_ = now->id();
      ask_read(*now);
      MR_COVERAGE("leader paused with reads outstanding");
      now->frozen = true;
    }
  }
  if (at == 30) {
    Node& candidate = random_node();
    if (candidate.alive() && !candidate.frozen) {
      candidate.core().forget_leader();
      candidate.core().campaign();
      take_ready(candidate, true);
    }
  }
  if (at == 45) {
    if (Node* now = leader()) propose(*now);
  }
  if (at == 60 && victim_ != ReplicaId{}) {
    Node& victim = *nodes_[victim_.value - 1];
    victim.frozen = false;
    take_ready(victim, true);
    ask_read(victim);
  }
}

/// A leader pauses or is cut off, and a member that has just promised to stay with it restarts and
/// campaigns. Whoever leads then writes, while the first leader is asked again and again.
void World::steer_lease(uint64_t step) {
  const uint64_t at = step % 100;
  // Mostly let time pass, so that elections happen, but leave steps for everything else.
  if (prng_.chance(0.6)) pass_time();
  for (int i = 0; i < 4; ++i) deliver_one();
  complete_append(random_node());
  complete_apply(random_node());
  if (at == 20) {
    Node* now = leader();
    if (now == nullptr || now->frozen) return;
    victim_ = now->id();
    if (prng_.chance(0.5)) {
      MR_COVERAGE("leader with a lease stands still");
      now->frozen = true;
    } else {
      MR_COVERAGE("leader with a lease is cut off");
      for (auto& other : nodes_) {
        if (other.get() != now && prng_.chance(0.7)) {
          cut(now->id(), other->id(), true);
          cut(other->id(), now->id(), true);
        }
      }
    }
  }
  if (at < 20 || victim_ == ReplicaId{}) return;
  Node& victim = *nodes_[victim_.value - 1];
  Node& member = random_node();
  if (at % 15 == 5 && member.id() != victim_ && member.alive() && !member.frozen) {
    MR_COVERAGE("member restarts within its promise");
    crash(member);
    restart(member);
    member.core().campaign();
    take_ready(member, true);
  }
  if (at % 4 == 0) {
    if (Node* now = leader()) propose(*now);
  }
  if (victim.frozen && prng_.chance(0.04)) victim.frozen = false;
  if (at == 99) {
    victim.frozen = false;
    heal_network();
  }
  ask_read(victim);
}

void World::cut_off_with_victim(const Node& leader) {
  victim_ = random_node().id();
  const auto stays = [&](const Node& node) { return &node == &leader || node.id() == victim_; };
  for (auto& from : nodes_) {
    for (auto& to : nodes_) cut(from->id(), to->id(), stays(*from) != stays(*to));
    if (from->alive() && !stays(*from)) from->core().forget_leader();
  }
}

/// A leader and one member are cut off, often when only the leader knows that a change of the
/// membership is committed. The others elect a leader and write, if they can, while that member
/// asks the old leader for reads.
void World::steer_minority_read(uint64_t step) {
  for (int i = 0; i < 6; ++i) {
    const Node* const before = victim_ == ReplicaId{} ? leader() : nullptr;
    const LogIndex committed = before != nullptr ? before->core().commit_index() : LogIndex();
    deliver_one();
    if (before != nullptr && before->core().pending_conf_change() &&
        before->core().committed_in_term() && before->core().commit_index() > committed &&
        prng_.chance(0.5)) {
      cut_off_with_victim(*before);
    }
    complete_append(random_node());
    complete_apply(random_node());
  }
  const uint64_t at = step % 40;
  Node* now = leader();
  if (at == 0) {
    heal_network();
    victim_ = ReplicaId{};
    for (auto& node : nodes_) restart(*node);
  }
  // After the healing, the log of the member may differ from that of its new leader.
  if (at < 4) ask_read(random_node());
  if (at < 16 && victim_ == ReplicaId{}) {
    for (auto& node : nodes_) tick(*node);
    if (now != nullptr && at % 5 == 0) propose_change(*now);
  }
  if (at >= 16 && at < 22 && victim_ == ReplicaId{} && now != nullptr && prng_.chance(0.5)) {
    propose(*now);
    cut_off_with_victim(*now);
  }
  if (victim_ == ReplicaId{}) return;
  Node& other = random_node();
  if (other.alive() && blocked(victim_, other.id()) && other.core().leader() == ReplicaId{} &&
      other.core().role() == Role::kFollower) {
    other.core().campaign();
    take_ready(other, true);
  }
  if (now != nullptr && blocked(victim_, now->id())) {
    MR_COVERAGE("read through a leader that was replaced");
    propose(*now);
  }
  ask_read(*nodes_[victim_.value - 1]);
}

}  // namespace multiraft::sim
