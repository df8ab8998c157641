#include "nodes/liveness/pulse_watch.h"

namespace multiraft::nodes {

PulseWatch::Changes PulseWatch::tick(const std::map<NodeId, HeardPulses>& heard) {
  Changes changes;
  for (const auto& [node, now] : heard) {
    Peer& peer = peers_.try_emplace(node, Peer{{}, election_ticks_}).first->second;
    const bool was_silent = peer.silent_ticks == election_ticks_;
    if (now.count != peer.heard.count) {
      if (was_silent || now.epoch != peer.heard.epoch) changes.fresh.push_back(node);
      peer = {now, 0};
    } else if (!was_silent && ++peer.silent_ticks == election_ticks_) {
      changes.silent.push_back(node);
    }
  }
  return changes;
}

uint32_t PulseWatch::silent_ticks(NodeId node) const {
  const auto found = peers_.find(node);
  return found == peers_.end() ? election_ticks_ : found->second.silent_ticks;
}

}  // namespace multiraft::nodes
