#pragma once
// Heartbeats between nodes, called pulses to tell them from those of Raft groups. Groups that
// hibernate rely on them (docs/adr/0033-hibernation.md).

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "env/clock.h"
#include "multiraft/types.h"
#include "wire/messages.h"

namespace multiraft::nodes {

/// What has arrived from one node.
struct HeardPulses {
  uint64_t epoch = 0;  ///< Of the last pulse.
  uint64_t count = 0;
  uint8_t threads = 0;  ///< Of the last pulse.
};

/// Where the workers of a node meet: one of them sends and receives the pulses for all. Any thread.
class PulseBoard {
 public:
  /// `epoch` must differ from those of earlier processes of this node.
  PulseBoard(uint32_t workers, uint64_t epoch)
      : missed_(workers), well_at_(workers), epoch_(epoch) {}

  // -- This node.
  /// Each worker calls this once per heartbeat interval while its log completes writes.
  void worker_is_well(uint32_t worker, env::MonotonicTime now = {});
  /// The time at which the worker that has been missing for longest was last well.
  env::MonotonicTime all_well_at() const;
  /// Call this once per interval. There is no pulse while a worker hangs or its disk does: its
  /// groups must get other leaders (trap 37).
  std::optional<wire::Pulse> next_pulse();
  /// Makes the other nodes wake all groups that they share with this one.
  void begin_new_epoch();

  // -- Other nodes.
  void received(NodeId from, const wire::Pulse& pulse);
  std::map<NodeId, HeardPulses> heard() const;

 private:
  mutable Mutex mutex_;
  std::vector<uint64_t> missed_
      MR_GUARDED_BY(mutex_);  ///< For each worker, intervals since it was well.
  std::vector<env::MonotonicTime> well_at_ MR_GUARDED_BY(mutex_);
  uint64_t epoch_ MR_GUARDED_BY(mutex_);
  std::map<NodeId, HeardPulses> heard_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::nodes
