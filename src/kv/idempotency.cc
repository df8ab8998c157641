#include "kv/idempotency.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "kv/idempotency_horizon.h"
#include "kv/outcome.h"
#include "kv/row_keys.h"

namespace multiraft::kv {
namespace {

/// Limits the rows of the recent entries, whatever memory the nodes have.
constexpr size_t kRecentRowBytesMax = 256 * limits::kMiB;
static_assert(kRowKeyBytesMax <= UINT16_MAX);

size_t keys_max() { return limit_of("idempotency keys", limits::kIdempotencyKeysMax); }
size_t merged_keys_max() {
  return limit_of("merged idempotency keys", IdempotencyTable::kMergedKeysMax, 4);
}
size_t answer_bytes_max() {
  return limit_of("idempotency answers", limits::kIdempotencyBytesMax, 64);
}

/// Only transactions that read much have large answers. That of a deletion holds one key at most.
bool is_large(size_t answer_bytes) { return answer_bytes > limit_of("large answer", 8'192, 48); }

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

IdempotencyTable::Entry::Entry(std::string_view row, size_t token_bytes, Revision its_revision,
                               const Execution& execution)
    : revision{its_revision},
      time{execution.time},
      row_(std::make_unique_for_overwrite<char[]>(row.size())),
      fingerprint_(execution.fingerprint),
      answer_bytes_(static_cast<uint32_t>(execution.answer.data.size())),
      row_bytes_(static_cast<uint16_t>(row.size())),
      token_bytes_(static_cast<uint8_t>(token_bytes)),
      succeeded_(has_succeeded(execution.answer)) {
  std::ranges::copy(row, row_.get());
}

IdempotencyTable::IdempotencyTable(std::vector<Entry> entries, Revision merged_at)
    : merged_at_(merged_at) {
  // After a merge, revisions and tokens can occur twice.
  const auto place = [this](const Entry& entry) {
    const uint64_t time = is_inherited(entry) ? entry.time.value : UINT64_MAX;
    return std::tuple(time, entry.revision, entry.row());
  };
  std::sort(entries.begin(), entries.end(),
            [&](const Entry& a, const Entry& b) { return place(a) < place(b); });
  by_token_.reserve(entries.size());
  for (Entry& entry : entries) add(std::move(entry));
}

const IdempotencyTable::Entry* IdempotencyTable::find(std::string_view token) const {
  const auto it = by_token_.find(token);
  return it == by_token_.end() ? nullptr : *it;
}

void IdempotencyTable::count_answer(const Entry& entry) {
  const size_t bytes = entry.answer_bytes();
  for (Bytes* sum : {&answer_bytes_, &own_answer_bytes_}) {
    sum->all += bytes;
    sum->large += is_large(bytes) ? bytes : 0;
    if (is_inherited(entry)) break;
  }
}

void IdempotencyTable::discount_answer(const Entry& entry) {
  const size_t bytes = entry.answer_bytes();
  for (Bytes* sum : {&answer_bytes_, &own_answer_bytes_}) {
    sum->all -= bytes;
    sum->large -= is_large(bytes) ? bytes : 0;
    if (is_inherited(entry)) break;
  }
  if (!is_large(bytes)) return;
  MR_ASSERT(large_.front() == &entry);
  large_.pop_front();
}

void IdempotencyTable::add(Entry entry) {
  Entry& added = entries_.emplace_back(std::move(entry));
  count_answer(added);
  if (is_large(added.answer_bytes())) large_.push_back(&added);
  row_bytes_ += added.row().size();
  if (!is_inherited(added)) ++own_count_;
  // If a token occurs twice, the set must point to the entry that stays longest.
  if (const auto [older, is_new] = by_token_.insert(&added); !is_new) {
    by_token_.erase(older);
    by_token_.insert(&added);
  }
}

bool IdempotencyTable::overdue(WallTime now) const {
  constexpr uint64_t kKeptMs = uint64_t{1'000} * limits::kIdempotencySeconds;
  return !entries_.empty() && oldest().time + kKeptMs <= now;
}

bool IdempotencyTable::displaced_by(size_t answer_bytes) const {
  if (entries_.empty()) return false;
  const bool is_full =
      own_count_ >= keys_max() || own_answer_bytes_.all + answer_bytes > answer_bytes_max();
  if (is_full || !is_inherited(oldest())) return is_full;
  return entries_.size() >= merged_keys_max() || row_bytes_ > kMergedRowBytesMax ||
         answer_bytes_.all + answer_bytes > kMergedAnswerBytesMax;
}

bool IdempotencyTable::has_too_many(WallTime now, bool saves_memory) const {
  if (entries_.empty()) return false;
  const size_t small_answer_bytes = answer_bytes_.all - answer_bytes_.large;
  const bool inherits_too_much =
      is_inherited(oldest()) &&
      (entries_.size() >= merged_keys_max() || row_bytes_ > kMergedRowBytesMax ||
       small_answer_bytes > kMergedAnswerBytesMax);
  if (own_count_ < keys_max() && !inherits_too_much) return false;
  const uint64_t recent_ms =
      limit_of("recent milliseconds", size_t{1'000} * limits::kIdempotencyRecentSeconds, 20);
  // A time that is far ahead comes from a clock that has been set back since.
  const bool is_recent = now < oldest().time + recent_ms && oldest().time < now + recent_ms;
  return !is_recent || saves_memory || row_bytes_ + small_answer_bytes > kRecentRowBytesMax;
}

bool IdempotencyTable::has_too_many_results(size_t answer_bytes) const {
  if (large_.empty() || !is_large(answer_bytes)) return false;
  return own_answer_bytes_.large + answer_bytes > answer_bytes_max() ||
         answer_bytes_.large + answer_bytes > kMergedAnswerBytesMax;
}

bool IdempotencyTable::is_flooded(size_t answer_bytes, WallTime now) const {
  constexpr uint64_t kFloodMs = 1'000;
  if (!has_too_many_results(answer_bytes)) return false;
  const WallTime oldest = large_.front()->time;
  return now < oldest + kFloodMs && oldest < now + Horizon::kSetBackMsMin;
}

std::pair<const IdempotencyTable::Entry&, Execution> IdempotencyTable::drop_results() {
  MR_ASSERT(!large_.empty());
  Entry& entry = *large_.front();
  const Outcome fact{ResultCode::kResponseDropped, true, entry.revision, entry.succeeded_};
  Execution execution{entry.time, entry.fingerprint_, encode_outcome(fact, LogIndex())};
  discount_answer(entry);
  entry.answer_bytes_ = static_cast<uint32_t>(execution.answer.data.size());
  count_answer(entry);
  return {entry, std::move(execution)};
}

size_t IdempotencyTable::memory_bytes() const {
  constexpr size_t kEmptyBytes = limits::kKiB;
  constexpr size_t kRoundingBytes = 8;
  constexpr size_t kListNodeBytes = 32;
  return kEmptyBytes + row_bytes_ + entries_.size() * (sizeof(Entry) + kRoundingBytes) +
         large_.size() * kListNodeBytes + by_token_.capacity() * (sizeof(void*) + 1);
}

void IdempotencyTable::drop_oldest() {
  MR_ASSERT(!entries_.empty());
  discount_answer(oldest());
  row_bytes_ -= oldest().row().size();
  if (!is_inherited(oldest())) --own_count_;
  const auto found = by_token_.find(oldest().token());
  if (found != by_token_.end() && *found == &oldest()) by_token_.erase(found);
  entries_.pop_front();
  constexpr size_t kSlotsPerKeyMax = 8;
  if (by_token_.capacity() > kSlotsPerKeyMax * (by_token_.size() + limits::kKiB)) {
    by_token_.rehash(0);
  }
}

}  // namespace multiraft::kv
