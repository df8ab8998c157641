#include "service/txn/lock_budget.h"

#include <iterator>

#include "admission/divided_limit.h"
#include "base/limits.h"

namespace multiraft::service {
namespace {

constexpr size_t kSmallStepBytes = 4 * limits::kKiB;

/// The locks of one key are in the order of their entries. Null if the key has none.
template <class Locks>
std::shared_ptr<const kv::Holder> newest_holder_of(const Locks& locks, std::string_view key) {
  const auto [first, last] = locks.equal_range(key);
  return first == last ? nullptr : std::prev(last)->second.holder;
}

}  // namespace

LockBudget::LockBudget(const kv::TxnTables& tables, size_t bytes_max)
    : tables_(tables),
      bytes_max_(bytes_max),
      proposed_(std::make_shared<MemoryBudget>(
          admission::DividedLimit::with_reserve_above(bytes_max).total)),
      beyond_limit_({.common = 0, .total = proposed_->total()}, admission::Resource::kLocks) {}

std::optional<LockBudget::Grant> LockBudget::reserve(const admission::Account& account,
                                                     size_t bytes, bool begins) const {
  Grant grant{MemoryCharge::take(proposed_, bytes), {}};
  const size_t used = tables_.memory_bytes() + proposed_->used();
  if (grant.proposed == nullptr || used > proposed_->total()) {
    account.tenant().count_denial(admission::Resource::kLocks);
    return std::nullopt;
  }
  const size_t large_bytes_max = begins ? bytes_max_ / 2 : bytes_max_ / 8 * 7;
  if (used <= (bytes <= kSmallStepBytes ? bytes_max_ : large_bytes_max)) return grant;
  {
    const MutexLock lock(mutex_);
    std::erase_if(held_, [](const Held& each) { return each.first.expired(); });
  }
  grant.beyond_limit = beyond_limit_.take(account, bytes);
  if (!grant.beyond_limit) return std::nullopt;
  return grant;
}

void LockBudget::applied(Grant grant, const kv::TxnTable& table, const kv::Claim& claim) const {
  if (!grant.beyond_limit) return;
  std::weak_ptr<const kv::Holder> holder;
  table.inspect([&](const kv::TxnRows& rows) {
    holder = claim.is_span() ? newest_holder_of(rows.spans, claim.start)
                             : newest_holder_of(rows.locks, claim.start);
  });
  const MutexLock lock(mutex_);
  held_.emplace_back(std::move(holder), std::move(grant.beyond_limit));
}

}  // namespace multiraft::service
