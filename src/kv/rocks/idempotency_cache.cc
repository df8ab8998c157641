#include "kv/rocks/idempotency_cache.h"

#include <utility>

namespace multiraft::kv {

void IdempotencyCache::keep(GroupId group, std::shared_ptr<const IdempotencyTable> table) {
  const size_t bytes = table->memory_bytes();
  const WallTime now = table->newest_time();
  constexpr uint64_t kRecentMs = uint64_t{1'000} * limits::kIdempotencyRecentSeconds;
  List freed;
  const MutexLock lock(mutex_);
  remove(group, freed);
  while (!by_use_.empty()) {
    const Kept& oldest = by_use_.front();
    const bool is_idle = oldest.used_at + kRecentMs < now;
    if (bytes_ + bytes <= (is_idle ? ample_bytes() : bytes_max_)) break;
    if (!is_idle) displaced_at_ = now;
    remove(oldest.group, freed);
  }
  by_group_[group] = by_use_.insert(by_use_.end(), {group, std::move(table), bytes, now});
  bytes_ += bytes;
  used_bytes_.store(bytes_, std::memory_order_relaxed);
  is_thrashing_.store(displaced_at_ && now < displaced_at_ + kRecentMs, std::memory_order_relaxed);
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
