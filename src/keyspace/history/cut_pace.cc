#include "keyspace/history/cut_pace.h"

#include <algorithm>

#include "base/small_limits.h"
#include "keyspace/history/cut_messages.h"

namespace multiraft::keyspace {
namespace {

/// Beyond this many failures, the limits have reached every maximum.
constexpr int kHoldDoublingsMax = 14;
constexpr size_t kShortestHoldNs = 250'000;
/// Between nearby nodes, a step takes as long as the disks do.
constexpr int64_t kGraceNsMin = 10 * env::kMillisecond;
constexpr int64_t kRepairNsMin = 40 * env::kMillisecond;
constexpr int64_t kFirstDrainNs = 250 * env::kMillisecond;

}  // namespace

// A hold needs up to three round trips: the leader commits its last entries, its report reaches the
// coordinator, and the check comes back. A transaction that has its locks needs five to
// complete. After the grace period, an abort and a finish need four.
CutLimits CutPace::limits_for(const Demand& demand) const {
  const int64_t trip_ns = round_trip_ns_;
  const int doublings = std::min(demand.failures, kHoldDoublingsMax);
  const size_t learned_ns =
      limit_of("nanoseconds of a first hold", static_cast<size_t>(first_hold_ns_), kShortestHoldNs);
  const int64_t first_ns = std::max(static_cast<int64_t>(learned_ns), 4 * trip_ns);
  const int64_t hold_ns_max =
      std::max(demand.may_hold_long ? kHoldNsMax : kUserHoldNsMax, 8 * trip_ns);
  CutLimits limits{.hold_ns = std::min(first_ns << doublings, hold_ns_max)};
  limits.drain_ns = std::max(limits.hold_ns, 6 * trip_ns);
  // The child of a split needs a flush, an election and a commit before it can report.
  limits.repair_ns = std::min(std::max(kRepairNsMin << doublings, 6 * trip_ns), hold_ns_max);
  if (demand.ends_transactions || short_drains_ >= kPatientDrains) {
    static_assert(16 * kRoundTripNsMax <= kWinningStageNsMax);
    limits.grace_ns = std::max(kGraceNsMin, 2 * trip_ns);
    limits.drain_ns = std::min(std::max(kFirstDrainNs, 12 * trip_ns) << doublings,
                               std::max(kHoldNsMax, 16 * trip_ns));
  }
  return limits;
}

/// A limit that is too short costs an attempt, while a long one matters only after a failure. So
/// the estimate rises at once, and falls slowly.
void CutPace::note_round_trip(int64_t ns) {
  round_trip_ns_ = std::min(std::max(ns, round_trip_ns_ * 3 / 4), kRoundTripNsMax);
}

void CutPace::note_hold(int64_t ns) {
  first_hold_ns_ =
      std::clamp(std::max(2 * ns, first_hold_ns_ * 3 / 4), kFirstHoldNs, kUserHoldNsMax);
}

void CutPace::note_short_hold(const CutLimits& limits) {
  first_hold_ns_ = std::clamp(2 * limits.hold_ns, first_hold_ns_, kUserHoldNsMax);
}

void CutPace::note_short_drain(const CutLimits& limits) {
  if (limits.grace_ns == 0) short_drains_ = std::min(short_drains_ + 1, kPatientDrains);
}

}  // namespace multiraft::keyspace
