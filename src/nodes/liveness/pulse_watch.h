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
class PulseWatch final : public raft::NodeLiveness {
 public:
  struct Changes {
    std::vector<NodeId> silent;  ///< No pulse for an election timeout.
    std::vector<NodeId> fresh;   ///< New, heard again after a silence, or in another epoch.
  };

  explicit PulseWatch(uint32_t election_ticks) : election_ticks_(election_ticks) {}

  /// Call this once per heartbeat interval with PulseBoard::heard(). Each change is reported once.
  Changes tick(const std::map<NodeId, HeardPulses>& heard);
  uint32_t silent_ticks(NodeId node) const override;

 private:
  struct Peer {
    HeardPulses heard;
    uint32_t silent_ticks = 0;
  };

  const uint32_t election_ticks_;
  std::map<NodeId, Peer> peers_;
};

}  // namespace multiraft::nodes
