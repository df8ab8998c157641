#pragma once
// Deadlines are checked at ticks, which costs nothing per request. A deadline that must be kept
// more exactly (patience.h) gets a timer, but only once it is so near that a tick may be too late.

#include <cstdint>

#include "env/clock.h"
#include "host/patience.h"

namespace multiraft::host {

/// Keeps track of the one timer that its owner needs.
class Alarm {
 public:
  /// Each alarm makes its owner look at all requests, so those with nearby deadlines share one.
  static constexpr int64_t kIntervalNsMin = 2 * env::kMillisecond;

  /// True if the owner must start a timer for `time`, and call ring() from it.
  bool set(env::MonotonicTime time, env::MonotonicTime now, int64_t tick_ns) {
    if (time >= at_ || time > now + 2 * tick_ns) return false;
    at_ = time;
    return true;
  }
  /// False if an earlier timer has taken the place of this one.
  bool ring(env::MonotonicTime time) {
    if (time != at_) return false;
    at_ = Patience::kNever;
    return true;
  }
  env::MonotonicTime at() const { return at_; }

 private:
  env::MonotonicTime at_ = Patience::kNever;
};

}  // namespace multiraft::host
