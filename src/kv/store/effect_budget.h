#pragma once
// Limits the memory of the effects that all stores of a node have computed but not yet applied.
// Each effect has a limit of its own, but many stores can compute theirs faster than the engine
// accepts them.

#include <atomic>
#include <cstddef>

#include "base/limits.h"

namespace multiraft::kv {

/// One per node. Thread-safe.
class EffectBudget {
 public:
  static constexpr size_t kBytesMax = 32 * limits::kMiB;
  /// A store may always hold this much, so that a few small writes never wait for other stores.
  static constexpr size_t kBytesAlwaysAllowed = 256 * limits::kKiB;

  /// The memory of one store's effects. The budget must outlive it.
  class Charge {
   public:
    Charge(EffectBudget& budget, size_t bytes) : budget_(budget), bytes_(bytes) {
      budget_.used_bytes_ += bytes_;
    }
    ~Charge() { budget_.used_bytes_ -= bytes_; }
    Charge(const Charge&) = delete;
    Charge& operator=(const Charge&) = delete;

   private:
    EffectBudget& budget_;
    const size_t bytes_;
  };

  /// While there is any room, an effect of any size is allowed, because it must be applied somehow.
  bool has_room() const { return used_bytes_ < kBytesMax; }
  bool allows(size_t bytes) const { return bytes <= kBytesAlwaysAllowed || has_room(); }

 private:
  std::atomic<size_t> used_bytes_ = 0;
};

}  // namespace multiraft::kv
