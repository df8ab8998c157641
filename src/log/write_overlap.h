#pragma once
// Decides whether a small write starts while others are still under way.

#include <cstddef>
#include <cstdint>

#include "env/clock.h"

namespace multiraft::log {

/// Number of simultaneous writes, if the writer supports that.
inline constexpr size_t kWritesUnderWayMax = 4;

/// On a fast disk a small batch waits for the write under way and collects more records, which
/// saves CPU time. On a slow disk that wait adds half a write to every commit, so a flush may start
/// the next write after a quarter of that time. That only helps if the disk serves them side by
/// side, as network volumes do. If they turn out to queue, overlapping pauses.
class WriteOverlap {
 public:
  static constexpr int64_t kSlowNs = 2 * env::kMillisecond;

  /// `since_last_ns`: since the newest write under way was started.
  bool allows(int64_t since_last_ns) const {
    return pause_ == 0 && alone_ns_ >= kSlowNs &&
           since_last_ns * int64_t{kWritesUnderWayMax} >= alone_ns_;
  }

  /// `alone`: no other write was under way when this one started.
  void finished(int64_t took_ns, bool alone) {
    if (alone) {
      alone_ns_ += (took_ns - alone_ns_) / kSmoothing;
      if (pause_ > 0 && --pause_ == 0) overlapped_ns_ = alone_ns_;
      return;
    }
    overlapped_ns_ += (took_ns - overlapped_ns_) / kSmoothing;
    if (overlapped_ns_ > alone_ns_ * 3 / 2) pause_ = kPauseWrites;
  }

 private:
  static constexpr int64_t kSmoothing = 8;
  static constexpr uint32_t kPauseWrites = 256;

  int64_t alone_ns_ = 0;  ///< Moving averages of the time that a write takes.
  int64_t overlapped_ns_ = 0;
  uint32_t pause_ = kSmoothing * 4;  ///< In writes. At first, until the average means something.
};

}  // namespace multiraft::log
