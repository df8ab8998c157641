#pragma once
// Growing pauses between attempts to do something that failed.

#include <algorithm>
#include <cstdint>

#include "base/prng.h"

namespace multiraft {

/// Pauses that double with each failure, from `first_ns` up to `most_ns`.
class Backoff {
 public:
  Backoff(int64_t first_ns, int64_t most_ns) : first_ns_(first_ns), most_ns_(most_ns) {}

  /// The next pause. Its second half is random, so that nodes that failed together do not all retry
  /// together.
  int64_t next_ns(Prng& random) {
    const auto pause_ns = static_cast<uint64_t>(next_ns());
    return static_cast<int64_t>(random.between(pause_ns / 2, pause_ns));
  }
  /// The next pause without randomness, for a caller that waits alone.
  int64_t next_ns() {
    pause_ns_ = pause_ns_ == 0 ? first_ns_ : pause_ns_ > most_ns_ / 2 ? most_ns_ : 2 * pause_ns_;
    pause_ns_ = std::min(pause_ns_, most_ns_);
    return pause_ns_;
  }
  /// The pause after `failures` earlier failures in a row, for a caller that counts them itself.
  int64_t after_ns(uint32_t failures) const {
    int64_t pause_ns = first_ns_;
    for (; failures > 0 && pause_ns > 0 && pause_ns < most_ns_; --failures) pause_ns *= 2;
    return std::min(pause_ns, most_ns_);
  }
  /// Call this after a success.
  void reset() { pause_ns_ = 0; }

 private:
  int64_t first_ns_;
  int64_t most_ns_;
  int64_t pause_ns_ = 0;  ///< The last pause; 0 after a success.
};

}  // namespace multiraft
