#include "keyspace/txn/transactions.h"

#include <algorithm>

#include "base/small_limits.h"

namespace multiraft::keyspace {

Transactions::Attempt Transactions::start(uint64_t number) {
  {
    const MutexLock lock(running_->mutex);
    if (running_->numbers.size() >= limit_of("attempts", kAttemptsMax, 2)) return nullptr;
    running_->numbers.insert(number);
  }
  return {new uint64_t(number), [running = running_](const uint64_t* ended) {
            const std::unique_ptr<const uint64_t> owned(ended);
            const MutexLock lock(running->mutex);
            running->numbers.erase(*owned);
          }};
}

bool Transactions::is_running(uint64_t number) const {
  const MutexLock lock(running_->mutex);
  return running_->numbers.contains(number);
}

void Transactions::note_failure(NodeId coordinator, env::MonotonicTime now) {
  const MutexLock lock(mutex_);
  failures_[coordinator] = now;
}

bool Transactions::has_failed(NodeId coordinator, env::MonotonicTime since) const {
  const MutexLock lock(mutex_);
  const auto failure = failures_.find(coordinator);
  return failure != failures_.end() && since < failure->second;
}

TransactionStats Transactions::stats(kv::WallTime now) {
  TransactionStats stats{completed, failed, unknown, repeated, swept};
  kv::WallTime oldest = now;
  for (const auto& table : tables_.busy()) {
    table->inspect([&](const kv::TxnRows& rows) {
      stats.locks += rows.locks.size();
      stats.records += rows.records.size();
      for (const auto& entry : rows.locks) oldest = std::min(oldest, entry.second.holder->since);
    });
  }
  stats.oldest_lock_ms = now.value - oldest.value;
  return stats;
}

}  // namespace multiraft::keyspace
