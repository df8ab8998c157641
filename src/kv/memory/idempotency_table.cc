#include "kv/memory/idempotency_table.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace multiraft::kv {

IdempotencyTable::IdempotencyTable(std::span<const RememberedRequest> requests, Revision merged_at,
                                   std::atomic<uint64_t>& surplus_bytes)
    : surplus_bytes_(surplus_bytes) {
  totals_.merged_at = merged_at;
  by_token_.reserve(requests.size());
  for (const RememberedRequest& request : requests) (void)add(request);
}

void IdempotencyTable::update_charge() {
  const uint64_t bytes = totals_.surplus_bytes();
  if (bytes == charged_bytes_) return;
  surplus_bytes_.fetch_add(bytes - std::exchange(charged_bytes_, bytes), std::memory_order_relaxed);
}

Result<std::optional<RememberedRequest>> IdempotencyTable::find(std::string_view token) {
  const auto found = by_token_.find(token);
  return found == by_token_.end() ? std::nullopt : std::optional(*found->second);
}

Status IdempotencyTable::add(const RememberedRequest& request) {
  entries_.push_back({request, std::make_unique_for_overwrite<char[]>(request.row.size())});
  Entry& entry = entries_.back();
  request.row.copy(entry.row.get(), request.row.size());
  RememberedRequest& added = entry.request;
  added.row = {entry.row.get(), request.row.size()};
  totals_.add(added);
  update_charge();
  if (added.has_large_answer()) large_.push_back(&added);
  // If a token occurs twice, the key of the map must point into the entry that stays longest.
  if (const auto [older, is_new] = by_token_.emplace(added.token(), &added); !is_new) {
    by_token_.erase(older);
    by_token_.emplace(added.token(), &added);
  }
  return Status::ok();
}

Status IdempotencyTable::drop_oldest() {
  MR_ASSERT(!entries_.empty());
  const RememberedRequest& first = entries_.front().request;
  totals_.remove(first);
  update_charge();
  if (first.has_large_answer()) large_.pop_front();
  const auto found = by_token_.find(first.token());
  if (found->second == &first) by_token_.erase(found);
  entries_.pop_front();
  constexpr size_t kSlotsPerKeyMax = 8;
  if (by_token_.capacity() > kSlotsPerKeyMax * (by_token_.size() + limits::kKiB)) {
    by_token_.rehash(0);
  }
  return Status::ok();
}

Status IdempotencyTable::shrink_oldest_large(uint32_t answer_bytes) {
  MR_ASSERT(!large_.empty());
  RememberedRequest& request = *large_.front();
  large_.pop_front();
  totals_.remove(request);
  request.answer_bytes = answer_bytes;
  totals_.add(request);
  return Status::ok();
}

}  // namespace multiraft::kv
