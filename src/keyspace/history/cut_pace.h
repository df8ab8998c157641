#pragma once
// The time limits of cuts, which follow the measured round trips between the nodes. No I/O.

#include <cstdint>

#include "env/clock.h"

namespace multiraft::keyspace {

/// For one attempt.
struct CutLimits {
  int64_t hold_ns = 0;
  int64_t drain_ns = 0;
  int64_t grace_ns = 0;   ///< See service::CutRequest.
  int64_t repair_ns = 0;  ///< For the ranges that a stage must repeat.
};

class CutPace {
 public:
  static constexpr int64_t kFirstHoldNs = 20 * env::kMillisecond;
  /// Between distant nodes, a hold may last for eight round trips instead.
  static constexpr int64_t kUserHoldNsMax = 320 * env::kMillisecond;
  static constexpr int64_t kRoundTripNsMax = 500 * env::kMillisecond;
  /// A snapshot of an application ends transactions only after so many drains have run out.
  static constexpr int kPatientDrains = 2;

  struct Demand {
    bool ends_transactions = false;  ///< Already in its first attempt.
    bool may_hold_long = false;
    int failures = 0;
  };
  CutLimits limits_for(const Demand& demand) const;

  void note_round_trip(int64_t ns);
  /// The time from the hold to the end of a successful check.
  void note_hold(int64_t ns);
  /// A caller whose share of holds is nearly used up gets only one attempt. So what an attempt has
  /// learned is kept here, or each new caller would fail in the same way.
  void note_short_hold(const CutLimits& limits);
  void note_short_drain(const CutLimits& limits);
  void note_snapshot() { short_drains_ = 0; }

 private:
  int64_t round_trip_ns_ = 0;
  int64_t first_hold_ns_ = kFirstHoldNs;
  int short_drains_ = 0;
};

}  // namespace multiraft::keyspace
