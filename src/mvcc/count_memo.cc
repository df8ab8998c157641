#include "mvcc/count_memo.h"

#include <algorithm>

namespace multiraft::mvcc {
namespace {

constexpr size_t kCountsKept = 16;
/// Fewer keys are counted again.
constexpr int64_t kCountKeptMin = 64;

}  // namespace

std::optional<int64_t> CountMemo::find(etcd_api::KeySpan span, int64_t revision) const {
  const MutexLock lock(mutex_);
  const auto found = std::find_if(entries_.begin(), entries_.end(), [&](const Entry& entry) {
    return entry.revision == revision && entry.key == span.key && entry.range_end == span.range_end;
  });
  return found == entries_.end() ? std::nullopt : std::optional(found->count);
}

void CountMemo::add(etcd_api::KeySpan span, int64_t revision, int64_t count) {
  const bool is_long = std::max(span.key.size(), span.range_end.size()) > etcd_api::kKeyBytesMax;
  if (count < kCountKeptMin || is_long || find(span, revision)) return;
  const MutexLock lock(mutex_);
  if (entries_.size() == kCountsKept) entries_.pop_front();
  entries_.push_back({std::string(span.key), std::string(span.range_end), revision, count});
}

}  // namespace multiraft::mvcc
