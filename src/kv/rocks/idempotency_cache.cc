#include "kv/rocks/idempotency_cache.h"

#include <utility>

namespace multiraft::kv {

void IdempotencyCache::keep(GroupId group, std::shared_ptr<const IdempotencyTable> table) {
  const size_t bytes = table->memory_bytes();
  List freed;
  const MutexLock lock(mutex_);
  remove(group, freed);
  while (!by_use_.empty() && bytes_ + bytes > bytes_max_) remove(by_use_.front().group, freed);
  by_group_[group] = by_use_.insert(by_use_.end(), {group, std::move(table), bytes});
  bytes_ += bytes;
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
