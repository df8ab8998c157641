#include "keyspace/txn/transactions.h"

#include <algorithm>
#include <utility>

namespace multiraft::keyspace {

Transactions::Attempt Transactions::start(uint64_t number, const admission::Account& account) {
  admission::Quota::Places place = attempts_.take(account);
  return place ? add(number, std::move(place)) : nullptr;
}

Transactions::Attempt Transactions::prolong(uint64_t number) { return add(number, {}); }

Transactions::Attempt Transactions::add(uint64_t number, admission::Quota::Places place) {
  {
    const MutexLock lock(running_->mutex);
    running_->numbers.insert(number);
  }
  auto end = [running = running_, place = std::move(place)](const uint64_t* ended) mutable {
    const std::unique_ptr<const uint64_t> owned(ended);
    place = {};
    const MutexLock lock(running->mutex);
    running->numbers.erase(running->numbers.find(*owned));
  };
  return {new uint64_t(number), std::move(end)};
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

uint64_t Transactions::ticket(const env::Clock& clock) const {
  return static_cast<uint64_t>(clock.wall_ns()) / 1'000 + ticket_lead_us_;
}

void Transactions::note_ticket_floor(uint64_t floor, const env::Clock& clock) {
  const MutexLock lock(mutex_);
  if (const uint64_t now = ticket(clock); now <= floor) ticket_lead_us_ += floor + 1 - now;
}

TransactionStats Transactions::stats(kv::WallTime now) {
  TransactionStats stats{completed, failed, unknown, repeated, swept};
  kv::WallTime oldest = now;
  for (const auto& table : tables_.busy()) {
    table->inspect([&](const kv::TxnRows& rows) {
      stats.locks += rows.locks.size() + rows.spans.size();
      stats.records += rows.records.size();
      rows.for_each_lock([&](const std::string&, const kv::Holder& holder) {
        oldest = std::min(oldest, holder.since);
      });
    });
  }
  stats.oldest_lock_ms = now.value - oldest.value;
  return stats;
}

}  // namespace multiraft::keyspace
