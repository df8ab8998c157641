#include "library/contested_keys.h"

#include <algorithm>

namespace multiraft::library {

void ContestedKeys::remember(std::string_view key, env::MonotonicTime now) {
  const MutexLock lock(mutex_);
  reported_at_.insert_or_assign(std::string(key), now);
  if (reported_at_.size() <= kKeysMax) return;
  reported_at_.erase(
      std::ranges::min_element(reported_at_, {}, [](const auto& entry) { return entry.second; }));
}

void ContestedKeys::forget_keys_of(const kv::Transaction& transaction) {
  const MutexLock lock(mutex_);
  for (const kv::Operation& each : transaction.then) reported_at_.erase(std::string(each.key));
}

void ContestedKeys::mark(kv::Transaction& transaction, env::MonotonicTime now) {
  using enum kv::Operation::Kind;
  const MutexLock lock(mutex_);
  for (kv::Operation& each : transaction.then) {
    if (each.kind != kPut && each.kind != kDelete && each.kind != kAdd) continue;
    const auto found = reported_at_.find(each.key);
    each.is_contested = found != reported_at_.end() && now - found->second < kLifetimeNs;
    if (each.is_contested) found->second = now;
  }
}

}  // namespace multiraft::library
