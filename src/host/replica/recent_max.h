#pragma once
// The largest recent value, for metrics. A maximum since the start would hide everything after the
// first bad moment, and one that is reset by reading would depend on who else reads it.

#include <algorithm>
#include <cstdint>

#include "env/clock.h"

namespace multiraft::host {

/// Covers the last one to two windows. Not thread-safe.
class RecentMax {
 public:
  static constexpr int64_t kWindowNs = 60 * env::kSecond;

  void note(int64_t value, env::MonotonicTime now) {
    advance(now);
    current_ = std::max(current_, value);
  }
  int64_t max(env::MonotonicTime now) {
    advance(now);
    return std::max(current_, before_);
  }

 private:
  void advance(env::MonotonicTime now) {
    const int64_t window = now.ns / kWindowNs;
    if (window == window_) return;
    before_ = window == window_ + 1 ? current_ : 0;
    current_ = 0;
    window_ = window;
  }

  int64_t window_ = 0;
  int64_t current_ = 0;
  int64_t before_ = 0;
};

}  // namespace multiraft::host
