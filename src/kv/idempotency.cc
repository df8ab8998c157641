#include "kv/idempotency.h"

#include <algorithm>
#include <tuple>

#include "base/field_codec.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "kv/command.h"
#include "kv/idempotency_horizon.h"
#include "kv/outcome.h"
#include "kv/row_keys.h"
#include "kv/stored_value.h"

namespace multiraft::kv {
namespace {

/// Limits the rows of the recent requests.
constexpr size_t kRecentRowBytesMax = 256 * limits::kMiB;

size_t keys_max() { return limit_of("idempotency keys", limits::kIdempotencyKeysMax); }
size_t merged_keys_max() {
  return limit_of("merged idempotency keys", IdempotencyIndex::kMergedKeysMax, 4);
}
size_t long_keys_max() {
  return limit_of("long idempotency keys", IdempotencyIndex::kLongKeysMax, 8);
}
uint64_t beyond(uint64_t count, uint64_t count_max) { return count - std::min(count, count_max); }
size_t answer_bytes_max() {
  return limit_of("idempotency answers", limits::kIdempotencyBytesMax, 64);
}

/// Only transactions that read much have large answers. That of a deletion holds one key at most.
size_t small_answer_bytes_max() { return limit_of("large answer", 8'192, 48); }

}  // namespace

std::string encode_execution(const Execution& execution) {
  const auto code = static_cast<uint8_t>(execution.answer.code);
  std::string value = encode_fields(execution.time, execution.fingerprint, code);
  value += execution.answer.data.view();
  return value;
}

std::optional<Execution> decode_execution(std::string_view value) {
  ByteReader in(value);
  Execution out;
  out.time = WallTime(in.u64());
  out.fingerprint = in.u64();
  out.answer.code = in.u8();
  if (in.failed()) return std::nullopt;
  out.answer.data = SharedBytes::copy_of(in.bytes(in.remaining()));
  return out;
}

std::string merge_mark_row(std::string_view start) {
  return idempotency_row(start, kMergeMarkToken);
}

Status damaged_idempotency_row() {
  return {StatusCode::kCorruption, "a stored idempotency key does not decode"};
}

// -- Requests and their sums.

RememberedRequest RememberedRequest::of(std::string_view row, size_t token_bytes, Revision revision,
                                        const Execution& execution) {
  return {.row = row,
          .time = execution.time,
          .answer_bytes = static_cast<uint32_t>(execution.answer.data.size()),
          .token_bytes = static_cast<uint8_t>(token_bytes),
          .has_succeeded = kv::has_succeeded(execution.answer),
          .revision = revision,
          .fingerprint = execution.fingerprint};
}

bool RememberedRequest::has_large_answer() const { return answer_bytes > small_answer_bytes_max(); }

Execution RememberedRequest::without_results() const {
  const Outcome fact{ResultCode::kResponseDropped, true, revision, has_succeeded};
  return {time, fingerprint, encode_outcome(fact, LogIndex())};
}

bool is_request_recent(WallTime time, WallTime now) {
  const uint64_t recent_ms =
      limit_of("recent milliseconds", size_t{1'000} * limits::kIdempotencyRecentSeconds, 20);
  // A time that is far ahead comes from a clock that has been set back since.
  return now < time + recent_ms && time < now + recent_ms;
}

void IdempotencyTotals::add(const RememberedRequest& request) {
  row_bytes += request.row.size();
  for (Sums* sums : {&all, &own}) {
    ++sums->count;
    sums->answer_bytes += request.answer_bytes;
    if (request.has_large_answer()) sums->large_answer_bytes += request.answer_bytes;
    if (request.is_inherited) break;
  }
}

void IdempotencyTotals::remove(const RememberedRequest& request) {
  row_bytes -= request.row.size();
  for (Sums* sums : {&all, &own}) {
    --sums->count;
    sums->answer_bytes -= request.answer_bytes;
    if (request.has_large_answer()) sums->large_answer_bytes -= request.answer_bytes;
    if (request.is_inherited) break;
  }
}

uint64_t IdempotencyTotals::surplus_with(uint64_t added) const {
  const bool is_full = own.count + added > keys_max() || all.count + added > merged_keys_max();
  return is_full ? all.count + added - std::min(keys_max(), merged_keys_max()) : 0;
}

uint64_t IdempotencyTotals::long_surplus_with(uint64_t added) const {
  return std::max(
      beyond(own.count + added, long_keys_max()),
      beyond(all.count + added, IdempotencyIndex::kLongMergedRangesMax * long_keys_max()));
}

uint64_t IdempotencyTotals::surplus() const {
  return std::max(beyond(own.count, keys_max()), beyond(all.count, merged_keys_max()));
}

uint64_t IdempotencyTotals::surplus_bytes() const {
  const uint64_t count = surplus();
  return count == 0 ? 0 : (stored_bytes() - all.large_answer_bytes) / all.count * count;
}

size_t IdempotencyTotals::answer_bytes_bound() const {
  return std::max<size_t>(all.large_answer_bytes, small_answer_bytes_max());
}

uint64_t IdempotencyTotals::stored_bytes() const {
  constexpr uint64_t kRowOverheadBytes = 32;
  return row_bytes + all.count * kRowOverheadBytes + all.answer_bytes;
}

// -- The rules.

bool IdempotencyIndex::displaced_by(size_t answer_bytes) const {
  if (empty()) return false;
  const IdempotencyTotals& sum = totals();
  const bool is_full =
      sum.own.count >= keys_max() || sum.own.answer_bytes + answer_bytes > answer_bytes_max();
  if (is_full || !oldest().is_inherited) return is_full;
  return sum.all.count >= merged_keys_max() || sum.row_bytes > kMergedRowBytesMax ||
         sum.all.answer_bytes + answer_bytes > kMergedAnswerBytesMax;
}

bool IdempotencyIndex::is_kept_long(WallTime time, WallTime now, uint64_t added) const {
  const IdempotencyTotals& sum = totals();
  return is_request_young(time, now) && sum.long_surplus_with(added) == 0 &&
         sum.row_bytes + sum.all.answer_bytes - sum.all.large_answer_bytes <= kLongBytesMax;
}

bool IdempotencyIndex::has_too_many(WallTime now, const Stamp& stamp) const {
  if (empty()) return false;
  const IdempotencyTotals& sum = totals();
  const RememberedRequest first = oldest();
  const size_t small_answer_bytes = sum.all.answer_bytes - sum.all.large_answer_bytes;
  const bool inherits_too_much = first.is_inherited && (sum.all.count >= merged_keys_max() ||
                                                        sum.row_bytes > kMergedRowBytesMax ||
                                                        small_answer_bytes > kMergedAnswerBytesMax);
  if (sum.own.count < keys_max() && !inherits_too_much) return false;
  if (stamp.keeps_long && is_kept_long(first.time, now, 1)) return false;
  return !is_request_recent(first.time, now) || stamp.saves_memory ||
         sum.row_bytes + small_answer_bytes > kRecentRowBytesMax;
}

bool IdempotencyIndex::has_surplus(WallTime now, const Stamp& stamp) const {
  if (empty()) return false;
  const IdempotencyTotals& sum = totals();
  const RememberedRequest first = oldest();
  if (is_request_recent(first.time, now)) return false;
  if (stamp.keeps_long && is_kept_long(first.time, now, 0)) return false;
  if (stamp.keeps_long && sum.own.count > keys_max()) return true;
  if (!first.is_inherited) return false;
  return sum.all.count > merged_keys_max() || sum.row_bytes > kMergedRowBytesMax ||
         sum.all.answer_bytes > kMergedAnswerBytesMax;
}

bool IdempotencyIndex::has_too_many_results(size_t answer_bytes) const {
  const IdempotencyTotals& sum = totals();
  if (sum.all.large_answer_bytes == 0 || answer_bytes <= small_answer_bytes_max()) return false;
  return sum.own.large_answer_bytes + answer_bytes > answer_bytes_max() ||
         sum.all.large_answer_bytes + answer_bytes > kMergedAnswerBytesMax;
}

Result<bool> IdempotencyIndex::is_flooded(size_t answer_bytes, WallTime now) {
  constexpr uint64_t kFloodMs = 1'000;
  if (!has_too_many_results(answer_bytes)) return false;
  const Result<RememberedRequest> first = oldest_large();
  if (!first) return first.status();
  return now < first->time + kFloodMs && first->time < now + Horizon::kSetBackMsMin;
}

// -- Loading.

Status IdempotencyLoader::add(const Record& record) {
  const std::optional<StoredValue> stored = decode_stored(record.stored);
  const std::optional<std::string_view> token = token_of_row(record.key);
  if (!stored || !token || !valid_token(*token) || record.key.size() > kRowKeyBytesMax) {
    return damaged_idempotency_row();
  }
  const std::optional<Execution> execution = decode_execution(stored->value);
  if (!execution) return damaged_idempotency_row();
  if (!execution->time) {
    if (*token != kHorizonToken) merged_at_ = std::max(merged_at_, stored->revision);
    return Status::ok();
  }
  constexpr size_t kBlockBytes = 64 * limits::kKiB;
  static_assert(kRowKeyBytesMax <= kBlockBytes);
  if (rows_.empty() || rows_.back().size() + record.key.size() > kBlockBytes) {
    rows_.emplace_back().reserve(kBlockBytes);
  }
  const std::string_view block = rows_.back().append(record.key);
  requests_.push_back(RememberedRequest::of(block.substr(block.size() - record.key.size()),
                                            token->size(), stored->revision, *execution));
  return Status::ok();
}

std::span<const RememberedRequest> IdempotencyLoader::sort() {
  for (RememberedRequest& request : requests_) request.is_inherited = request.revision < merged_at_;
  // After a merge, revisions and tokens can occur twice.
  std::ranges::sort(requests_, {}, [](const RememberedRequest& request) {
    const uint64_t time = request.is_inherited ? request.time.value : UINT64_MAX;
    return std::tuple(time, request.revision.value, request.row);
  });
  return requests_;
}

OldestRequest IdempotencyLoader::oldest() {
  if (requests_.empty()) return {};
  IdempotencyTotals totals;
  for (const RememberedRequest& request : sort()) totals.add(request);
  return {requests_.front().time, totals.surplus() > 0};
}

}  // namespace multiraft::kv
