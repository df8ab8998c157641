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

/// What one group counts for.
struct IdempotencyUse {
  uint64_t tokens = 0;
  uint64_t buffered = 0;  ///< Also if not loaded yet, so that the work after a restart is limited.
  uint64_t filter_bytes = 0;
  uint64_t surplus_bytes = 0;  ///< On disk. See IdempotencyTotals::surplus_bytes().
};

/// Nothing is ever evicted. With more tokens, groups write their tables more often, and make their
/// filters smaller when they do. Thread-safe. Threads that ask at the same time may together exceed
/// the limit a little.
class IdempotencyBudget {
 public:
  explicit IdempotencyBudget(size_t bytes_max)
      : bytes_max_(limit_of("idempotency memory", bytes_max, 0)) {}

  /// A group with this many tokens writes its table again when its buffer has so many.
  uint64_t buffered_max(uint64_t tokens) const {
    const uint64_t used = buffered_bytes();
    const uint64_t parts = used < bytes_max_ / 8 ? 2 : used < bytes_max_ / 8 * 3 ? 16 : 64;
    const uint64_t counted = std::max<uint64_t>(tokens, limit_of("tokens per table", kTokensMin));
    return (counted + parts - 1) / parts;
  }
  /// The limit for a new filter of this many tokens, which replaces one of `former_bytes`. The
  /// shares of all tokens are half of the budget. Another eighth is for idle groups, whose filters
  /// date from a time with larger shares.
  uint64_t filter_bytes_max(uint64_t tokens, uint64_t former_bytes) const {
    const uint64_t share = bytes_max_ / 2 * tokens / std::max({load(tokens_), tokens, uint64_t{1}});
    const uint64_t limit = bytes_max_ / 8 * 5 + former_bytes;
    return std::min(share, limit - std::min(limit, load(filter_bytes_)));
  }
  void change(const IdempotencyUse& before, const IdempotencyUse& now) {
    add(tokens_, now.tokens - before.tokens);
    add(buffered_, now.buffered - before.buffered);
    add(filter_bytes_, now.filter_bytes - before.filter_bytes);
    add(surplus_bytes_, now.surplus_bytes - before.surplus_bytes);
  }

  IdempotencyMemory memory() const {
    return {buffered_bytes() + load(filter_bytes_), load(surplus_bytes_), kSurplusBytesMax};
  }

 private:
  /// Enough for about 80,000 writes per second with short keys.
  static constexpr uint64_t kSurplusBytesMax = 1'024 * limits::kMiB;
  /// Smaller groups get the buffer of one with this many tokens.
  static constexpr size_t kTokensMin = 2'048;

  static uint64_t load(const std::atomic<uint64_t>& sum) {
    return sum.load(std::memory_order_relaxed);
  }
  static void add(std::atomic<uint64_t>& sum, uint64_t added) {
    if (added != 0) sum.fetch_add(added, std::memory_order_relaxed);
  }
  uint64_t buffered_bytes() const { return load(buffered_) * TokenHashes::kBytesPerToken; }

  const uint64_t bytes_max_;
  std::atomic<uint64_t> tokens_{0};
  std::atomic<uint64_t> buffered_{0};
  std::atomic<uint64_t> filter_bytes_{0};
  std::atomic<uint64_t> surplus_bytes_{0};
};

}  // namespace multiraft::kv
