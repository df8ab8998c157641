#pragma once
// Limits the memory of the idempotency tables of all groups together.

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <cstddef>
#include <list>
#include <memory>

#include "base/mutex.h"
#include "kv/idempotency.h"
#include "kv/kv_engine.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// Owns the tables between commits, and frees those that were used longest ago. A group then builds
/// its table again from its rows, so this changes no answer. Thread-safe; a lock is needed because
/// the groups of all workers share the limit.
class IdempotencyCache {
 public:
  explicit IdempotencyCache(size_t bytes_max) : bytes_max_(bytes_max) {}

  /// Replaces the group's table. It stays even if it alone exceeds the limit. Call this on the
  /// thread that changes the table.
  void keep(GroupId group, std::shared_ptr<const IdempotencyTable> table);
  void drop(GroupId group);
  IdempotencyMemory memory() const {
    return {used_bytes_.load(std::memory_order_relaxed),
            is_thrashing_.load(std::memory_order_relaxed) ? 1 : ample_bytes()};
  }

 private:
  struct Kept {
    GroupId group;
    std::shared_ptr<const IdempotencyTable> table;
    size_t bytes = 0;
    WallTime used_at;
  };
  using List = std::list<Kept>;

  size_t ample_bytes() const { return bytes_max_ - bytes_max_ / 4; }

  /// Moves the group's table to `freed`, because freeing one takes too long for the lock.
  void remove(GroupId group, List& freed) MR_REQUIRES(mutex_);

  const size_t bytes_max_;
  std::atomic<size_t> used_bytes_{0};
  std::atomic<bool> is_thrashing_{false};
  Mutex mutex_;
  WallTime displaced_at_ MR_GUARDED_BY(mutex_);  ///< When a table that was in use had to go.
  List by_use_ MR_GUARDED_BY(mutex_);            ///< The most recent one is last.
  absl::flat_hash_map<GroupId, List::iterator> by_group_ MR_GUARDED_BY(mutex_);
  size_t bytes_ MR_GUARDED_BY(mutex_) = 0;
};

}  // namespace multiraft::kv
