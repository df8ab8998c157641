#include "etcd/mvcc/count_memo.h"

#include <algorithm>
#include <utility>

namespace multiraft::mvcc {
namespace {

constexpr size_t kCountsKept = 16;
/// Fewer keys are counted again.
constexpr int64_t kCountKeptMin = 64;
constexpr size_t kBlockCountsKept = 32;
constexpr size_t kBlockCountBytesMax = size_t{256} << 10;
/// A read cannot use counts that are newer than its state, so some earlier ones are kept.
constexpr size_t kRevisionsPerBoundaries = 3;

}  // namespace

std::optional<int64_t> CountMemo::find(etcd_api::RequestedKeys span, int64_t revision) const {
  const MutexLock lock(mutex_);
  const auto found = std::find_if(entries_.begin(), entries_.end(), [&](const Entry& entry) {
    return entry.revision == revision && entry.key == span.key && entry.range_end == span.range_end;
  });
  return found == entries_.end() ? std::nullopt : std::optional(found->count);
}

void CountMemo::add(etcd_api::RequestedKeys span, int64_t revision, int64_t count) {
  const bool is_long = std::max(span.key.size(), span.range_end.size()) > etcd_api::kKeyBytesMax;
  if (count < kCountKeptMin || is_long || find(span, revision)) return;
  const MutexLock lock(mutex_);
  if (entries_.size() == kCountsKept) entries_.pop_front();
  entries_.push_back({std::string(span.key), std::string(span.range_end), revision, count});
}

std::vector<std::shared_ptr<const BlockCounts>> CountMemo::blocks() const {
  const MutexLock lock(mutex_);
  return blocks_;
}

void CountMemo::add_blocks(BlockCounts counts) {
  const auto added = std::make_shared<const BlockCounts>(std::move(counts));
  const MutexLock lock(mutex_);
  blocks_.insert(blocks_.begin(), added);
  std::vector<std::shared_ptr<const BlockCounts>> kept;
  size_t bytes = 0;
  for (const std::shared_ptr<const BlockCounts>& each : blocks_) {
    const auto newer = static_cast<size_t>(std::ranges::count_if(
        kept, [&](const auto& other) { return other->boundaries == each->boundaries; }));
    if (newer == kRevisionsPerBoundaries) continue;
    bytes += each->ranks.size() * sizeof(int64_t) + (newer == 0 ? each->boundaries->bytes : 0);
    if (bytes > kBlockCountBytesMax || kept.size() == kBlockCountsKept) break;
    kept.push_back(each);
  }
  blocks_ = std::move(kept);
}

}  // namespace multiraft::mvcc
