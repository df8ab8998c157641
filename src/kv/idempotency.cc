#include "kv/idempotency.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/limits.h"

namespace multiraft::kv {

std::string encode_execution(const Execution& execution) {
  std::string value;
  ByteWriter out(value);
  out.u64(execution.time.value);
  out.u64(execution.fingerprint);
  out.u8(static_cast<uint8_t>(execution.answer.code));
  out.bytes(execution.answer.data.view());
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

IdempotencyTable::IdempotencyTable(std::vector<Entry> entries) {
  // After a merge, revisions and tokens can occur twice.
  std::sort(entries.begin(), entries.end(), [](const Entry& a, const Entry& b) {
    return std::tie(a.revision, a.row) < std::tie(b.revision, b.row);
  });
  for (Entry& entry : entries) add(std::move(entry));
}

const IdempotencyTable::Entry* IdempotencyTable::find(std::string_view token) const {
  const auto it = by_token_.find(token);
  return it == by_token_.end() ? nullptr : &entries_[it->second - dropped_];
}

void IdempotencyTable::add(Entry entry) {
  answer_bytes_ += entry.answer_bytes;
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
  return !entries_.empty() && (entries_.size() >= limits::kIdempotencyKeysMax ||
                               answer_bytes_ + answer_bytes > limits::kIdempotencyBytesMax);
}

void IdempotencyTable::drop_oldest() {
  MR_ASSERT(!entries_.empty());
  answer_bytes_ -= entries_.front().answer_bytes;
  if (find(oldest().token()) == &oldest()) by_token_.erase(oldest().token());
  entries_.pop_front();
  ++dropped_;
}

}  // namespace multiraft::kv
