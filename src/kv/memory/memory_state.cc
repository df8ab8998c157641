#include "kv/memory/memory_state.h"

#include <cstring>
#include <utility>

#include "base/assert.h"
#include "base/span.h"
#include "kv/range_split.h"
#include "kv/row_keys.h"
#include "kv/scan_page.h"
#include "kv/stored_value.h"
#include "kv/txn/locked_page.h"
#include "kv/txn/part_rows.h"

namespace multiraft::kv {
namespace {

/// Cannot fail, because this program wrote the bytes.
StoredValue decode(const CowMap::Entry& entry) {
  const std::optional<StoredValue> stored = decode_stored(entry.value.view());
  MR_ASSERT(stored);
  return *stored;
}

/// The value, in the same buffer as the row.
SharedBytes value_of(const CowMap::Entry& entry, const StoredValue& stored) {
  return entry.value.slice(entry.value.size() - stored.value.size(), stored.value.size());
}

class FrozenCursor final : public RecordCursor {
 public:
  explicit FrozenCursor(RowMaps rows) : rows_(std::move(rows)), at_(rows_.of(space_).begin()) {}

  Result<bool> next(Record& out) override {
    while (at_.at_end()) {
      if (space_ == Space::kHistory) return false;
      space_ = static_cast<Space>(static_cast<uint8_t>(space_) + 1);
      at_ = rows_.of(space_).begin();
    }
    out = {space_, at_->key.view(), at_->value.view()};
    at_.advance();
    return true;
  }

 private:
  const RowMaps rows_;
  Space space_ = Space::kTransactions;
  CowMap::Iterator at_;
};

}  // namespace

void RowMaps::put(Space space, std::string_view key, std::string_view head,
                  std::string_view value) {
  of(space).put(SharedBytes::copy_of(key),
                SharedBytes::make(head.size() + value.size(), [&](char* out) {
                  std::memcpy(out, head.data(), head.size());
                  if (!value.empty()) std::memcpy(out + head.size(), value.data(), value.size());
                }));
}

void RowMaps::drop_expiry(std::string_view key) {
  if (of(Space::kExpiry).size() == 0) return;
  const CowMap::Entry* entry = of(Space::kData).find(key);
  if (entry == nullptr) return;
  if (const WallTime at = decode(*entry).expires_at) of(Space::kExpiry).erase(expiry_row(at, key));
}

RowMaps RowMaps::freeze() {
  RowMaps copy;
  for (size_t i = 0; i < maps_.size(); ++i) copy.maps_[i] = maps_[i].freeze();
  return copy;
}

RowMaps RowMaps::split_off(std::string_view key) {
  RowMaps right;
  right.of(Space::kData) = of(Space::kData).split_off(key);
  right.of(Space::kIdempotency) = of(Space::kIdempotency).split_off(idempotency_bound(key));
  right.of(Space::kTransactions) = of(Space::kTransactions).split_off(idempotency_bound(key));
  right.of(Space::kHistory) = of(Space::kHistory).split_off(idempotency_bound(key));
  // Sorted by time.
  CowMap& expiring = of(Space::kExpiry);
  std::vector<CowMap::Entry> leaving;
  for (auto at = expiring.begin(); !at.at_end(); at.advance()) {
    if (decode_expiry_row(at->key.view())->key >= key) leaving.push_back(*at);
  }
  for (CowMap::Entry& entry : leaving) {
    expiring.erase(entry.key.view());
    right.of(Space::kExpiry).put(std::move(entry.key), std::move(entry.value));
  }
  return right;
}

void RowMaps::append(const RowMaps& frozen) {
  of(Space::kTransactions).append(frozen.of(Space::kTransactions));
  of(Space::kData).append(frozen.of(Space::kData));
  of(Space::kIdempotency).append(frozen.of(Space::kIdempotency));
  of(Space::kHistory).append(frozen.of(Space::kHistory));
  for (auto at = frozen.of(Space::kExpiry).begin(); !at.at_end(); at.advance()) {
    of(Space::kExpiry).put(at->key, at->value);
  }
}

Status RowMaps::walk(std::string_view start, std::string_view end, VisitRow visit) const {
  auto at = of(Space::kData).lower_bound(start);
  while (!at.at_end() && at->key.view() < end && visit(at->key.view(), at->value.size()))
    at.advance();
  return Status::ok();
}

TxnRows RowMaps::transactions() const {
  TxnRows rows;
  for (auto at = of(Space::kTransactions).begin(); !at.at_end(); at.advance()) {
    const Status added = rows.add({Space::kTransactions, at->key.view(), at->value.view()});
    MR_ASSERT(added.is_ok());
  }
  return rows;
}

Result<std::optional<KvValue>> MemoryState::get(std::string_view key, ReadTier) const {
  const MutexLock lock(mutex);
  return find_value(key);
}

Result<std::optional<KvValue>> MemoryState::get_between_adds(std::string_view key, ReadTier) const {
  const MutexLock lock(mutex);
  Result<std::optional<KvValue>> value = find_value(key);
  if (value && locks->has_had_adds() && locks->has_adds(key, [] {})) return locked_adds_status();
  return value;
}

Result<std::optional<KvValue>> MemoryState::find_value(std::string_view key) const {
  if (closed) return closed_status();
  if (valid_key(key) && !position.descriptor.owns(key)) return not_owned_status(group);
  MR_RETURN_IF_ERROR(fenced_status(position.descriptor.fences.blocking_read(key)));
  const CowMap::Entry* entry = rows.of(Space::kData).find(key);
  if (entry == nullptr) return std::optional<KvValue>();
  const StoredValue stored = decode(*entry);
  return std::optional<KvValue>(
      KvValue{value_of(*entry, stored), stored.revision, stored.expires_at});
}

Result<ScanPage> MemoryState::scan(const ScanRequest& whole) const {
  if (whole.snapshot != 0) return scan_snapshot(whole);
  const MutexLock lock(mutex);
  if (closed) return closed_status();
  if (!position.descriptor.owns(whole.start, whole.end)) return not_owned_status(group);
  MR_RETURN_IF_ERROR(whole.check_fences(position.descriptor.fences));
  const PageBeforeLock part(whole,
                            locks->first_change(whole.start, whole.end, whole.reverse, [] {}));
  MR_RETURN_IF_ERROR(part.check_adds());
  const ScanRequest& request = part.request();
  const CowMap& map = rows.of(Space::kData);
  const CowMap::Iterator begin = map.lower_bound(request.start);
  const CowMap::Iterator end = request.end.empty() ? map.end() : map.lower_bound(request.end);
  PageBuilder page(request);
  if (span_of(request).is_empty()) return page.take(revision());
  if (request.count_only) {
    ScanPage counted = page.take(revision());
    counted.count = map.count(begin, end);
    return counted;
  }
  const auto take = [&](const CowMap::Entry& entry) {
    if (!page.has_room_for(entry.key)) return false;
    const StoredValue stored = decode(entry);
    page.add(entry.key, request.keys_only ? SharedBytes() : value_of(entry, stored), stored);
    return true;
  };
  if (request.reverse) {
    for (auto at = end; at.retreat() && at->key.view() >= request.start && take(*at);) {
    }
  } else {
    for (auto at = begin;
         !at.at_end() && span_of(request).ends_after(at->key.view()) && take(*at);) {
      at.advance();
    }
  }
  return part.lead_on(page.take(revision()));
}

Result<Outcome> MemoryState::read(const Transaction& transaction, ReadTier) const {
  const MutexLock lock(mutex);
  if (closed) return closed_status();
  if (!owns_all(position.descriptor, transaction)) return not_owned_status(group);
  MR_RETURN_IF_ERROR(fenced_status(position.descriptor.fences.blocking(transaction)));
  if (locks->changes_any(transaction, [] {}))
    return Outcome{.code = ResultCode::kLocked, .revision = revision()};
  return run_reads(transaction, revision(),
                   {std::bind_front(&RowMaps::find, &rows, Space::kData),
                    std::bind_front(&RowMaps::walk, &rows)});
}

Result<PartRows> MemoryState::read_part(std::span<const Selector> selectors, size_t bytes_max,
                                        ReadTier) const {
  const MutexLock lock(mutex);
  if (closed) return closed_status();
  return select_rows(
      {group, position.descriptor, revision(), locks->changes_any(claims_of(selectors), [] {}),
       std::bind_front(&RowMaps::find, &rows, Space::kData),
       std::bind_front(&RowMaps::walk, &rows)},
      selectors, bytes_max);
}

Result<std::vector<ExpiredKey>> MemoryState::expired(WallTime now, size_t keys_max) const {
  const MutexLock lock(mutex);
  if (closed) return closed_status();
  schedule.begin_check(group);
  WallTime first;
  std::vector<ExpiredKey> keys;
  for (auto at = rows.of(Space::kExpiry).begin();
       !position.descriptor.frozen && !position.descriptor.is_unclaimed() && !at.at_end() &&
       keys.size() < keys_max;
       at.advance()) {
    const std::optional<ExpiryRow> row = decode_expiry_row(at->key.view());
    MR_ASSERT(row);
    if (!first) first = row->at;
    if (row->at > now) break;
    keys.push_back({row->at, std::string(row->key)});
  }
  schedule.end_check(group, first);
  return keys;
}

Result<uint64_t> MemoryState::approximate_bytes() const {
  const MutexLock lock(mutex);
  if (closed) return closed_status();
  return rows.of(Space::kData).approximate_bytes();
}

Result<Footprint> MemoryState::footprint() const {
  const MutexLock lock(mutex);
  if (closed) return closed_status();
  return Footprint{rows.of(Space::kData).approximate_bytes(),
                   rows.of(Space::kHistory).approximate_bytes(),
                   rows.of(Space::kIdempotency).approximate_bytes()};
}

Result<OldestRequest> MemoryState::oldest_request() const {
  CowMap requests;
  {
    const MutexLock lock(mutex);
    if (closed) return closed_status();
    requests = rows.of(Space::kIdempotency).freeze();
  }
  IdempotencyLoader loader;
  for (auto at = requests.begin(); !at.at_end(); at.advance()) {
    MR_RETURN_IF_ERROR(loader.add({Space::kIdempotency, at->key.view(), at->value.view()}));
  }
  return loader.oldest();
}

Result<std::optional<std::string>> MemoryState::split_key() const {
  const MutexLock lock(mutex);
  if (closed) return closed_status();
  const CowMap::Entry* middle = rows.of(Space::kData).middle();
  if (middle == nullptr) return std::optional<std::string>();
  CowMap::Iterator before = rows.of(Space::kData).lower_bound(middle->key.view());
  MR_ASSERT(before.retreat());
  return std::optional<std::string>(shortest_border(before->key.view(), middle->key.view()));
}

std::unique_ptr<RecordCursor> make_memory_cursor(RowMaps frozen) {
  return std::make_unique<FrozenCursor>(std::move(frozen));
}

}  // namespace multiraft::kv
