#pragma once
// Limits the memory for the hashes of idempotency keys, for all groups of a node together.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "base/limits.h"
#include "base/small_limits.h"
#include "kv/kv_engine.h"
#include "kv/rocks/token_hashes.h"

namespace multiraft::kv {

/// Nothing is ever evicted: a token that finds no room gets a row in the database instead. Hashes
/// that are not loaded yet count too, so the limit also bounds the work after a restart.
/// Thread-safe. Threads that ask at the same time may together exceed the limit a little.
class IdempotencyBudget {
 public:
  explicit IdempotencyBudget(size_t bytes_max)
      : tokens_max_(limit_of("hashed tokens", bytes_max / TokenHashes::kBytesPerToken, 0)) {}

  /// True if a group that hashes its tokens may continue.
  bool has_room() const { return tokens() < tokens_max_; }
  /// True if a group may begin with this many. A quarter is left for the others to grow.
  bool has_ample_room(uint64_t added) const {
    return tokens() + added <= tokens_max_ - tokens_max_ / 4;
  }
  /// A group has `now` hashed tokens instead of `before`.
  void change(uint64_t before, uint64_t now) {
    if (before != now) tokens_.fetch_add(now - before, std::memory_order_relaxed);
  }

  /// A group has remembered requests whose rows have keys of this size, the last one at `time`.
  void note_added(uint64_t requests, uint64_t row_bytes, WallTime time) {
    const uint64_t period = time.value / (uint64_t{1'000} * limits::kIdempotencyRecentSeconds);
    uint64_t last = period_.load(std::memory_order_relaxed);
    // Groups apply at slightly different times, so one period back is no change of the clock.
    if ((period > last || period + 1 < last) && period_.compare_exchange_strong(last, period)) {
      const uint64_t ended = period_bytes_.exchange(0);
      last_period_bytes_ = period == last + 1 ? ended : 0;
    }
    period_bytes_.fetch_add(requests * kTableBytesPerRequest + row_bytes,
                            std::memory_order_relaxed);
  }

  IdempotencyMemory memory() const {
    return {tokens() * TokenHashes::kBytesPerToken,
            std::max(period_bytes_.load(), last_period_bytes_.load())};
  }

 private:
  /// What a node of 0.3.0 needs for a request, besides the key of its row.
  static constexpr uint64_t kTableBytesPerRequest = 80;

  uint64_t tokens() const { return tokens_.load(std::memory_order_relaxed); }

  const uint64_t tokens_max_;
  std::atomic<uint64_t> tokens_{0};
  // For IdempotencyMemory::recent_bytes.
  std::atomic<uint64_t> period_{0};
  std::atomic<uint64_t> period_bytes_{0};
  std::atomic<uint64_t> last_period_bytes_{0};
};

}  // namespace multiraft::kv
