#pragma once
// The time of day on which most nodes agree (docs/adr/0039-nodes-ask-each-other.md). Keys,
// idempotency keys and requested borders expire by it, so that one wrong clock does no harm.
//
// Example: the clocks of three nodes say 12:00, 12:00 and 14:00. All three take the median, and the
// third subtracts two hours from its own clock.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>

#include "base/mutex.h"
#include "env/clock.h"
#include "multiraft/types.h"
#include "nodes/self_report.h"

namespace multiraft::nodes {

/// One per process. Any thread. Only wall_ns() differs from the clock of the machine.
class ClusterClock final : public env::Clock {
 public:
  /// A smaller difference from the median is not corrected.
  static constexpr int64_t kToleranceNs = 250 * env::kMillisecond;
  /// True if operators should hear of a clock that is this far ahead of the cluster's time.
  static bool is_wrong(int64_t error_ns) {
    return error_ns > env::kSecond || error_ns < -env::kSecond;
  }

  /// `own` must outlive this object.
  explicit ClusterClock(const env::Clock& own);

  env::MonotonicTime now() const override { return own_.now(); }
  env::MonotonicTime now_since_boot() const override { return own_.now_since_boot(); }
  /// Does not follow a jump of the machine's clock before the next decide().
  int64_t wall_ns() const override;

  /// Remembers the clocks in a report that was asked for `round_trip_ns` ago. They count until
  /// forget(), also while their node is down: otherwise a wrong clock would then be one of two.
  void sample(NodeId node, const SelfReport& report, int64_t round_trip_ns);
  void forget(NodeId node);
  /// Takes the median of the known clocks, for a cluster of `nodes` nodes.
  void decide(size_t nodes);
  /// True once a decision has seen the clocks of a majority.
  bool is_settled() const { return settled_.load(); }

  /// How far the clock of this machine is ahead of the cluster's time.
  int64_t own_error_ns() const;
  /// The same for a node that was sampled; 0 for others.
  int64_t error_ns(NodeId node) const;
  /// Sets the two times of this node's report.
  void describe(SelfReport& report) const;

 private:
  /// Both are differences from the clock of this machine.
  struct Sample {
    int64_t clock_ns = 0;
    int64_t agreed_ns = 0;
    bool is_settled = false;
  };

  /// Reads the machine's clock. If it has jumped, all differences change by the same amount.
  int64_t read_own() const MR_REQUIRES(mutex_);

  const env::Clock& own_;
  std::atomic<bool> settled_{false};
  mutable Mutex mutex_;
  mutable std::map<NodeId, Sample> samples_ MR_GUARDED_BY(mutex_);
  mutable int64_t correction_ns_ MR_GUARDED_BY(mutex_) = 0;
  // The previous read_own().
  mutable int64_t read_wall_ns_ MR_GUARDED_BY(mutex_);
  mutable env::MonotonicTime read_at_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::nodes
