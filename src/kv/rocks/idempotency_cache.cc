#include "kv/rocks/idempotency_cache.h"

#include <utility>

namespace multiraft::kv {

void IdempotencyCache::keep(GroupId group, std::shared_ptr<const IdempotencyTable> table) {
  const size_t bytes = table->memory_bytes();
  const WallTime now = table->newest_time();
  const size_t ample_bytes = bytes_max_ - bytes_max_ / 4;
  List freed;
  const MutexLock lock(mutex_);
  remove(group, freed);
  while (!by_use_.empty()) {
    const Kept& oldest = by_use_.front();
    const bool is_idle = oldest.used_at + uint64_t{1'000} * limits::kIdempotencyRecentSeconds < now;
    if (bytes_ + bytes <= (is_idle ? ample_bytes : bytes_max_)) break;
    remove(oldest.group, freed);
  }
  by_group_[group] = by_use_.insert(by_use_.end(), {group, std::move(table), bytes, now});
  bytes_ += bytes;
  is_short_.store(bytes_ > ample_bytes, std::memory_order_relaxed);
}

void IdempotencyCache::drop(GroupId group) {
  List freed;
  const MutexLock lock(mutex_);
  remove(group, freed);
}

void IdempotencyCache::remove(GroupId group, List& freed) {
  const auto found = by_group_.find(group);
  if (found == by_group_.end()) return;
  bytes_ -= found->second->bytes;
  freed.splice(freed.end(), by_use_, found->second);
  by_group_.erase(found);
}

}  // namespace multiraft::kv
