#pragma once
// Limits the memory of the effects that all stores of a node have computed but not yet applied.
// Each effect has a limit of its own, but many stores can compute theirs faster than the engine
// accepts them.

#include <cstddef>
#include <cstdint>
#include <memory>

#include "base/assert.h"
#include "base/limits.h"
#include "base/memory_budget.h"

namespace multiraft::kv {

/// One per node. Thread-safe.
class EffectBudget {
 public:
  static constexpr size_t kBytesMax = 32 * limits::kMiB;
  /// A store may always hold this much, so that a few small writes never wait for other stores.
  static constexpr size_t kBytesAlwaysAllowed = 256 * limits::kKiB;

  /// Counts the effects of one store, even beyond the limit.
  MemoryCharge charge(size_t bytes) {
    MemoryCharge charge(used_);
    const bool is_counted = charge.resize(bytes);
    MR_ASSERT(is_counted);
    return charge;
  }
  size_t used() const { return used_->used(); }

  /// While there is any room, an effect of any size is allowed, because it must be applied somehow.
  bool has_room() const { return used() < kBytesMax; }
  bool allows(size_t bytes) const { return bytes <= kBytesAlwaysAllowed || has_room(); }

 private:
  const std::shared_ptr<MemoryBudget> used_ = std::make_shared<MemoryBudget>(SIZE_MAX);
};

}  // namespace multiraft::kv
