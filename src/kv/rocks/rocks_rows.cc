#include "kv/rocks/rocks_rows.h"

#include <rocksdb/iterator.h>

#include <algorithm>

#include "base/coverage.h"
#include "kv/range_merge.h"
#include "kv/rocks/rocks_get.h"

namespace multiraft::kv {
namespace {

/// A deleted range with up to this many keys is removed key by key. A range tombstone is a single
/// write, but slows down all reads of the database until it has reached the last level.
constexpr size_t kKeysRemovedSingly = 1'000;

}  // namespace

Result<std::string_view> find_committed(const RocksState& state, std::string_view prefix,
                                        std::string_view key, ReadTier tier,
                                        rocksdb::PinnableSlice& found) {
  rocksdb::ReadOptions options;
  options.read_tier = tier == ReadTier::kCached ? rocksdb::kBlockCacheTier : rocksdb::kReadAllTier;
  const rocksdb::Status read =
      get_row(state.engine.db(), options, DataKey(prefix, key).slice(), found);
  if (read.IsNotFound()) return std::string_view();
  MR_RETURN_IF_ERROR(read_status(read, state.group));
  return to_view(found);
}

RocksRows::RocksRows(RocksState& state, RocksBatch& batch, RocksState::Rows& prefetched,
                     StatePosition& layout, const std::optional<StatePosition>& neighbour)
    : state_(state),
      batch_(batch),
      prefetched_(prefetched),
      layout_(layout),
      neighbour_(neighbour) {}

Result<std::string_view> RocksRows::find(Space space, std::string_view key) {
  const TabletPrefix prefix = prefix_of(space, key);
  if (!batch_.rows.empty()) {
    if (const auto pending = batch_.rows.find(prefix.view(), key)) return *pending;
  }
  if (space == Space::kData && !prefetched_.empty()) {
    const auto it = prefetched_.find(key);
    if (it != prefetched_.end()) return std::string_view(it->second);
  }
  return find_committed(state_, prefix.view(), key, ReadTier::kAny, found_);
}

void RocksRows::put(Space space, std::string_view key, const ValueHead& head,
                    std::string_view value) {
  batch_.rows.put(prefix_of(space, key).view(), key, head.view(), value);
  if (space == Space::kData) {
    state_.pending_bytes += key.size() + head.view().size() + value.size();
    if (!prefetched_.empty()) prefetched_.erase(key);
    return;
  }
  if (space != Space::kExpiry) return;
  const WallTime at = decode_expiry_row(key)->at;
  if (!expires_first_ || at < expires_first_) expires_first_ = at;
}

void RocksRows::erase(Space space, std::string_view key, Revision at) {
  batch_.rows.erase(prefix_of(space, key).view(), key, at);
  if (space == Space::kData && !prefetched_.empty()) prefetched_.erase(key);
}

Result<std::vector<std::string>> RocksRows::keys_in(const KeySpan& span, size_t keys_max) {
  const auto& [lower, upper] = span;
  const TabletPrefix prefix(tablet_of(lower), Space::kData);
  std::vector<std::string> keys;
  // Rows that this batch has written.
  for (size_t i = state_.first_pending_row; i < batch_.rows.size(); ++i) {
    const std::string_view key = batch_.rows.row(i).key;
    if (key < lower || key >= upper) continue;
    const auto pending = batch_.rows.find(prefix.view(), key.substr(kTabletPrefixBytes));
    if (pending && !pending->empty()) keys.emplace_back(key);
  }
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  const rocksdb::Slice upper_bound = to_slice(upper);
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &upper_bound;
  const std::unique_ptr<rocksdb::Iterator> it(state_.engine.db().NewIterator(options));
  const size_t pending_keys = keys.size();
  for (it->Seek(to_slice(lower)); it->Valid() && keys.size() <= keys_max; it->Next()) {
    const std::string_view key = to_view(it->key());
    const bool touched =
        !batch_.rows.empty() && batch_.rows.find(prefix.view(), key.substr(kTabletPrefixBytes));
    if (!touched) keys.emplace_back(key);
  }
  MR_RETURN_IF_ERROR(read_status(it->status(), state_.group));
  std::inplace_merge(keys.begin(), keys.begin() + static_cast<std::ptrdiff_t>(pending_keys),
                     keys.end());
  return keys;
}

Status RocksRows::erase_range(std::string_view start, std::string_view end, Revision at) {
  for (const StatePosition& extent : extents_of(layout_)) {
    const KeySpan span = data_span(extent, start, end);
    if (span.begin < span.end) MR_RETURN_IF_ERROR(erase_span(span, at));
  }
  return Status::ok();
}

Status RocksRows::erase_span(const KeySpan& span, Revision at) {
  const TabletPrefix prefix(tablet_of(span.begin), Space::kData);
  const size_t keys_max = state_.watched ? kRangeChangesMax : kKeysRemovedSingly;
  Result<std::vector<std::string>> keys = keys_in(span, keys_max);
  if (!keys) return keys.status();
  prefetched_.clear();
  if (keys->size() <= kKeysRemovedSingly) {
    for (const std::string& key : *keys) {
      batch_.rows.erase(prefix.view(), std::string_view(key).substr(kTabletPrefixBytes), at);
    }
    return Status::ok();
  }
  MR_COVERAGE("kv: a range deleted as a whole");
  if (keys->size() > keys_max) {
    keys->clear();
    forget_changes(at);
  }
  batch_.rows.erase_range(span.begin, span.end, *keys, at);
  return Status::ok();
}

Result<RangeDescriptor> RocksRows::take_rows(const MergeStep& step) {
  if (!neighbour_ || !is_frozen_for(step, neighbour_->position.descriptor)) {
    return neighbour_missing(step);
  }
  const RangeDescriptor& frozen = neighbour_->position.descriptor;
  // In the batch with this range's position, so that the rows always have exactly one owner.
  const rocksdb::Status buffered =
      batch_.rows.batch().Put(absorbed_key(step.right), encode_absorbed(frozen));
  MR_RETURN_IF_ERROR(from_rocks(buffered, "buffer a merge"));
  if (append_extents(*neighbour_, layout_))
    state_.engine.shared_tablets().leave(neighbour_->tablet);
  return frozen;
}

void RocksRows::note(const StateReport& report) {
  CheckpointSink* sink = state_.engine.listeners().checkpoints;
  if (sink != nullptr) sink->on_report(state_.group, report);
}

Status RocksRows::for_each(Space space, const std::function<Status(const Record&)>& take) {
  return for_each_row(state_, space, take);
}

Status for_each_row(const RocksState& state, Space space,
                    const std::function<Status(const Record&)>& take) {
  RocksView view(state);
  MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
  RowWalker rows(state.engine.db(), view.options(ReadTier::kAny), view.at(), space);
  for (; rows.valid(); rows.next()) MR_RETURN_IF_ERROR(take(rows.row()));
  return read_status(rows.status(), state.group);
}

}  // namespace multiraft::kv
