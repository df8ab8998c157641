#include "nodes/liveness/pulse_watch.h"

#include <algorithm>

namespace multiraft::nodes {
namespace {

/// Two nodes do not tick at the same moment, so one tick without a pulse is normal.
constexpr uint32_t kLateTicksMin = 2;
constexpr uint32_t kGraceTicksPerLateTick = 4;
constexpr uint32_t kGraceElectionTimeoutsMax = 2;
/// The longest grace period therefore disappears within ten election timeouts.
constexpr uint32_t kPulsesPerDecay = 5;
/// A node that is mostly silent for this many election timeouts serves too little to keep leading.
constexpr uint32_t kOverdueElectionTimeoutsMax = 10;

}  // namespace

PulseWatch::Changes PulseWatch::tick(const std::map<NodeId, HeardPulses>& heard) {
  Changes changes;
  for (const auto& [node, now] : heard) {
    Peer& peer = peers_.try_emplace(node, Peer{{}, election_ticks_}).first->second;
    if (now.count != peer.heard.count) {
      const bool is_new_epoch = now.epoch != peer.heard.epoch;
      if (is_new_epoch || peer.silent_ticks >= election_ticks_) changes.fresh.push_back(node);
      if (is_new_epoch || has_failed(peer)) peer = {};  // This silence was not a delay.
      adapt_grace(peer);
      peer.heard = now;
      peer.silent_ticks = 0;
    } else if (!has_failed(peer)) {
      ++peer.silent_ticks;
      if (peer.silent_ticks == election_ticks_ || has_failed(peer)) changes.silent.push_back(node);
    }
  }
  return changes;
}

void PulseWatch::adapt_grace(Peer& peer) const {
  if (peer.silent_ticks >= election_ticks_) {
    peer.overdue_ticks += peer.silent_ticks;
  } else if (peer.overdue_ticks > 0) {
    --peer.overdue_ticks;
  }
  if (peer.overdue_ticks > kOverdueElectionTimeoutsMax * election_ticks_) {
    peer.grace_ticks = 0;
  } else if (peer.silent_ticks >= kLateTicksMin) {
    peer.grace_ticks = std::clamp(kGraceTicksPerLateTick * peer.silent_ticks, peer.grace_ticks,
                                  kGraceElectionTimeoutsMax * election_ticks_);
  } else if (peer.grace_ticks > 0 && ++peer.pulses_since_decay == kPulsesPerDecay) {
    peer.pulses_since_decay = 0;
    --peer.grace_ticks;
  }
}

void PulseWatch::disconnected(NodeId node) {
  if (const auto found = peers_.find(node); found != peers_.end()) {
    Peer& peer = found->second;
    if (has_failed(peer)) return;
    // If the election timeout has already passed, the next tick reports the node.
    peer.grace_ticks = std::max(peer.silent_ticks + 1, election_ticks_) - election_ticks_;
  }
}

uint32_t PulseWatch::silent_ticks(NodeId node) const {
  const auto found = peers_.find(node);
  return found == peers_.end() ? election_ticks_ : found->second.silent_ticks;
}

uint32_t PulseWatch::grace_ticks(NodeId node) const {
  const auto found = peers_.find(node);
  return found == peers_.end() || has_failed(found->second) ? 0 : found->second.grace_ticks;
}

uint32_t PulseWatch::threads_of(NodeId node) const {
  const auto found = peers_.find(node);
  if (found == peers_.end()) return 0;
  const Peer& peer = found->second;
  return peer.silent_ticks >= kLateTicksMin || peer.grace_ticks > 0 ? 0 : peer.heard.threads;
}

}  // namespace multiraft::nodes
