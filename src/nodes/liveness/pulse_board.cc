#include "nodes/liveness/pulse_board.h"

#include <algorithm>

namespace multiraft::nodes {
namespace {

/// Workers do not tick at the same moment, so a healthy one may miss an interval.
constexpr uint64_t kMissedMax = 2;

}  // namespace

void PulseBoard::worker_is_well(uint32_t worker, env::MonotonicTime now) {
  const MutexLock lock(mutex_);
  missed_[worker] = 0;
  well_at_[worker] = now;
}

env::MonotonicTime PulseBoard::all_well_at() const {
  const MutexLock lock(mutex_);
  return std::ranges::min(well_at_);
}

std::optional<wire::Pulse> PulseBoard::next_pulse() {
  const MutexLock lock(mutex_);
  bool all_well = true;
  for (uint64_t& missed : missed_) {
    if (++missed > kMissedMax) all_well = false;
  }
  if (!all_well) return std::nullopt;
  return wire::Pulse{epoch_};
}

void PulseBoard::begin_new_epoch() {
  const MutexLock lock(mutex_);
  ++epoch_;
}

void PulseBoard::received(NodeId from, const wire::Pulse& pulse) {
  const MutexLock lock(mutex_);
  HeardPulses& heard = heard_[from];
  heard.epoch = pulse.epoch;
  heard.threads = pulse.threads;
  ++heard.count;
}

std::map<NodeId, HeardPulses> PulseBoard::heard() const {
  const MutexLock lock(mutex_);
  return heard_;
}

}  // namespace multiraft::nodes
