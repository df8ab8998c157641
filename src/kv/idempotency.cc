#include "kv/idempotency.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "kv/row_keys.h"

namespace multiraft::kv {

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

IdempotencyTable::IdempotencyTable(std::vector<Entry> entries, Revision merged_at)
    : merged_at_(merged_at) {
  // After a merge, revisions and tokens can occur twice.
  const auto place = [this](const Entry& entry) {
    const uint64_t time = is_inherited(entry) ? entry.time.value : UINT64_MAX;
    return std::tuple(time, entry.revision, std::string_view(entry.row));
  };
  std::sort(entries.begin(), entries.end(),
            [&](const Entry& a, const Entry& b) { return place(a) < place(b); });
  for (Entry& entry : entries) add(std::move(entry));
}

const IdempotencyTable::Entry* IdempotencyTable::find(std::string_view token) const {
  const auto it = by_token_.find(token);
  return it == by_token_.end() ? nullptr : &entries_[it->second - dropped_];
}

void IdempotencyTable::add(Entry entry) {
  answer_bytes_ += entry.answer_bytes;
  row_bytes_ += entry.row.size();
  if (!is_inherited(entry)) {
    ++own_count_;
    own_answer_bytes_ += entry.answer_bytes;
  }
  entries_.push_back(std::move(entry));
  // The key in the map must point into the entry that stays longest.
  by_token_.erase(entries_.back().token());
  by_token_.emplace(entries_.back().token(), dropped_ + entries_.size() - 1);
}

bool IdempotencyTable::overdue(WallTime now) const {
  constexpr uint64_t kKeptMs = uint64_t{1'000} * limits::kIdempotencySeconds;
  return !entries_.empty() && oldest().time + kKeptMs <= now;
}

bool IdempotencyTable::displaced_by(size_t answer_bytes) const {
  if (entries_.empty()) return false;
  const bool is_full = own_count_ >= limits::kIdempotencyKeysMax ||
                       own_answer_bytes_ + answer_bytes > limits::kIdempotencyBytesMax;
  if (is_full || !is_inherited(oldest())) return is_full;
  return entries_.size() >= kMergedKeysMax || row_bytes_ > kMergedRowBytesMax ||
         answer_bytes_ + answer_bytes > kMergedAnswerBytesMax;
}

size_t IdempotencyTable::memory_bytes() const {
  constexpr size_t kEmptyBytes = limits::kKiB;
  constexpr size_t kAllocationBytes = 16;
  return kEmptyBytes + row_bytes_ + entries_.size() * (sizeof(Entry) + kAllocationBytes) +
         by_token_.capacity() * (sizeof(decltype(by_token_)::value_type) + 1);
}

void IdempotencyTable::drop_oldest() {
  MR_ASSERT(!entries_.empty());
  answer_bytes_ -= oldest().answer_bytes;
  row_bytes_ -= oldest().row.size();
  if (!is_inherited(oldest())) {
    --own_count_;
    own_answer_bytes_ -= oldest().answer_bytes;
  }
  if (find(oldest().token()) == &oldest()) by_token_.erase(oldest().token());
  entries_.pop_front();
  ++dropped_;
}

}  // namespace multiraft::kv
