#pragma once
// The recent load of one range: its rates, and sampled keys while it is busy.

#include <cstdint>
#include <optional>
#include <vector>

#include "cluster/common/range_stats.h"
#include "env/clock.h"
#include "upkeep/range_meter.h"
#include "upkeep/split_border.h"

namespace multiraft::upkeep {

class RangeLoad {
 public:
  /// Rates are averages over at least this time.
  static constexpr int64_t kAverageNs = 3 * env::kSecond;
  /// A shorter burst is not worth a split.
  static constexpr int64_t kBusyNs = 10 * env::kSecond;
  static constexpr uint64_t kBusyBytesPerS = uint64_t{32} << 20;

  /// The range is busy from `busy_ops_per_s` or kBusyBytesPerS on. 0: it never is.
  explicit RangeLoad(uint64_t busy_ops_per_s) : busy_ops_per_s_(busy_ops_per_s) {}

  /// Adds the interval that has just ended.
  void add(Traffic traffic, int64_t duration_ns);
  /// Only the rates are set.
  cluster::RangeStats rates() const;
  bool is_busy() const;
  /// Returns the sampled keys each time the range has been busy for kBusyNs.
  std::optional<KeySamples> take_samples();

 private:
  struct Interval {
    Traffic traffic;
    int64_t duration_ns = 0;
  };

  uint64_t busy_ops_per_s_;
  std::vector<Interval> recent_;  ///< Oldest first, without keys.
  int64_t recent_ns_ = 0;
  KeySamples samples_;
  int64_t busy_ns_ = 0;
};

}  // namespace multiraft::upkeep
