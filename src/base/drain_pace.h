#pragma once
// Estimates how long work will take from the speed of the most recent work.

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace multiraft {

/// Reports a finished piece of work: its size and how long it took. Recent pieces count most.
class DrainPace {
 public:
  /// Smaller pieces count as `piece_bytes_min`. Their time is latency, and judged by their bytes
  /// they would make one large piece look like a queue of minutes.
  explicit DrainPace(size_t piece_bytes_min = 0) : piece_bytes_min_(piece_bytes_min) {}

  void done(size_t bytes, int64_t elapsed_ns) {
    bytes_ = bytes_ * kKept + static_cast<double>(std::max(bytes, piece_bytes_min_));
    elapsed_ns_ = elapsed_ns_ * kKept + static_cast<double>(std::max<int64_t>(elapsed_ns, 1));
  }
  /// Estimated time for this many bytes; 0 until something was measured.
  int64_t time_for_ns(size_t bytes) const {
    if (bytes_ == 0) return 0;
    const double expected_ns = static_cast<double>(bytes) * (elapsed_ns_ / bytes_);
    return static_cast<int64_t>(std::min(expected_ns, 1e18));
  }
  void reset() { bytes_ = elapsed_ns_ = 0; }

 private:
  static constexpr double kKept = 0.875;

  size_t piece_bytes_min_;
  double bytes_ = 0;
  double elapsed_ns_ = 0;
};

}  // namespace multiraft
