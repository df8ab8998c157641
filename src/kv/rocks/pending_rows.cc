#include "kv/rocks/pending_rows.h"

#include <absl/hash/hash.h>
#include <rocksdb/slice.h>

#include <array>
#include <limits>

#include "base/assert.h"
#include "base/limits.h"

namespace multiraft::kv {
namespace {

/// Buffers are reused for the next turn unless they are larger than this.
constexpr size_t kBytesKept = 1 * limits::kMiB;
constexpr size_t kRowsKept = 16'384;
constexpr uint32_t kNone = std::numeric_limits<uint32_t>::max();

/// The encoded length of a size in a WriteBatch: seven bits per byte.
uint32_t varint_bytes(size_t value) {
  uint32_t bytes = 1;
  for (; value >= 128; value >>= 7) ++bytes;
  return bytes;
}

rocksdb::Slice slice(std::string_view v) { return {v.data(), v.size()}; }

void check(const rocksdb::Status& status) {
  // Only a size limit could cause this, and there is none.
  MR_ASSERT_MSG(status.ok(), "a write was not buffered");
}

uint64_t hash_of(std::string_view prefix, std::string_view key) {
  return absl::HashOf(prefix, key);
}

}  // namespace

void PendingRows::put(std::string_view prefix, std::string_view key, std::string_view head,
                      std::string_view value) {
  const std::array<rocksdb::Slice, 2> keys{slice(prefix), slice(key)};
  const std::array<rocksdb::Slice, 2> values{slice(head), slice(value)};
  check(batch_.Put(rocksdb::SliceParts(keys.data(), 2), rocksdb::SliceParts(values.data(), 2)));
  // Layout in the batch: key size, key, value size, value.
  const auto stored_size = static_cast<uint32_t>(head.size() + value.size());
  const auto key_size = static_cast<uint32_t>(prefix.size() + key.size());
  const uint32_t stored_at = static_cast<uint32_t>(batch_.GetDataSize()) - stored_size;
  rows_.push_back({{stored_at - varint_bytes(stored_size) - key_size, key_size},
                   {stored_at, stored_size},
                   {},
                   false});
}

void PendingRows::erase(std::string_view prefix, std::string_view key, Revision at) {
  const std::array<rocksdb::Slice, 2> keys{slice(prefix), slice(key)};
  check(batch_.Delete(rocksdb::SliceParts(keys.data(), 2)));
  const auto size = static_cast<uint32_t>(prefix.size() + key.size());
  rows_.push_back({{static_cast<uint32_t>(batch_.GetDataSize()) - size, size}, {}, at, false});
}

void PendingRows::erase_range(const std::string& start, const std::string& end,
                              const std::vector<std::string>& removed, Revision at) {
  check(batch_.DeleteRange(start, end));
  ranges_.push_back({rows_.size(), start, end});
  for (const std::string& key : removed) {
    const auto size = static_cast<uint32_t>(key.size());
    rows_.push_back({{static_cast<uint32_t>(listed_.size()), size}, {}, at, true});
    listed_ += key;
  }
}

std::optional<std::string_view> PendingRows::find(std::string_view prefix, std::string_view key) {
  for (size_t i = previous_.size(); i < rows_.size(); ++i) {
    const std::string_view full = view(rows_[i].key, rows_[i].listed);
    const uint64_t hash = hash_of(full.substr(0, prefix.size()), full.substr(prefix.size()));
    const auto [last, first] = last_.try_emplace(hash, kNone);
    previous_.push_back(last->second);
    last->second = static_cast<uint32_t>(i);
  }
  const auto equals = [&](std::string_view full) {
    return full.size() == prefix.size() + key.size() && full.starts_with(prefix) &&
           full.ends_with(key);
  };
  uint32_t row = kNone;
  if (!last_.empty()) {
    const auto last = last_.find(hash_of(prefix, key));
    if (last != last_.end()) row = last->second;
  }
  while (row != kNone && !equals(view(rows_[row].key, rows_[row].listed))) row = previous_[row];
  if (!ranges_.empty()) {
    const std::string full = std::string(prefix).append(key);
    for (const Range& range : ranges_) {
      const bool newer = row == kNone || row < range.before;
      if (newer && full >= range.start && full < range.end) return std::string_view();
    }
  }
  if (row == kNone) return std::nullopt;
  return view(rows_[row].stored);
}

PendingRows::Row PendingRows::row(size_t at) const {
  const Entry& entry = rows_[at];
  return {view(entry.key, entry.listed), view(entry.stored), entry.removed_at};
}

void PendingRows::clear() {
  if (batch_.GetDataSize() > kBytesKept) {
    batch_ = rocksdb::WriteBatch();
  } else {
    batch_.Clear();
  }
  if (rows_.capacity() > kRowsKept) {
    rows_ = {};
    previous_ = {};
    last_ = {};
  } else {
    rows_.clear();
    previous_.clear();
    last_.clear();
  }
  ranges_.clear();
  listed_.clear();
  if (listed_.capacity() > kBytesKept) listed_ = {};
}

}  // namespace multiraft::kv
