#pragma once
// One worker's opinion of which nodes are alive.

#include <cstdint>
#include <map>
#include <vector>

#include "multiraft/types.h"
#include "nodes/liveness/pulse_board.h"
#include "raft/types.h"

namespace multiraft::nodes {

/// Silence is counted in the worker's own ticks, not in time: a process that was paused has not
/// read its sockets, and must not take all others for dead. No clock, no I/O; one thread.
///
/// A node whose pulses have recently been late is probably overloaded, so its replicas get a grace
/// period (docs/adr/0059-grace-for-late-nodes.md).
class PulseWatch final : public raft::NodeLiveness, public raft::NodeDelays {
 public:
  struct Changes {
    /// No pulse for an election timeout. A node is reported again when its grace period ends.
    std::vector<NodeId> silent;
    std::vector<NodeId> fresh;  ///< New, heard again after a silence, or in another epoch.
  };

  explicit PulseWatch(uint32_t election_ticks) : election_ticks_(election_ticks) {}

  /// Call this once per heartbeat interval with PulseBoard::heard(). Each change is reported once.
  Changes tick(const std::map<NodeId, HeardPulses>& heard);
  /// Ends the grace period, because the process of the node has probably ended.
  void disconnected(NodeId node);
  uint32_t silent_ticks(NodeId node) const override;
  uint32_t grace_ticks(NodeId node) const override;
  /// The threads that the node uses. 0 if that is unknown, or if its pulses have recently been
  /// late.
  uint32_t threads_of(NodeId node) const;
  bool is_behind() const override { return is_behind_; }
  void set_behind(bool is_behind) { is_behind_ = is_behind; }

 private:
  struct Peer {
    HeardPulses heard;
    uint32_t silent_ticks = 0;
    uint32_t grace_ticks = 0;
    uint32_t pulses_since_decay = 0;
    /// The sum of the silences that needed the grace period, minus one for each other pulse.
    uint32_t overdue_ticks = 0;
  };

  bool has_failed(const Peer& peer) const {
    return peer.silent_ticks >= election_ticks_ + peer.grace_ticks;
  }
  /// Called when a pulse ends the peer's silence.
  void adapt_grace(Peer& peer) const;

  const uint32_t election_ticks_;
  std::map<NodeId, Peer> peers_;
  bool is_behind_ = false;
};

}  // namespace multiraft::nodes
