#include "kv/rocks/rocks_rows.h"

#include <rocksdb/iterator.h>

#include <algorithm>

#include "admission/meter.h"
#include "base/coverage.h"
#include "base/progress.h"
#include "kv/range_merge.h"
#include "kv/rocks/rocks_get.h"
#include "kv/rocks/rocks_idempotency.h"
#include "kv/rocks/sparing_iterator.h"

namespace multiraft::kv {
namespace {

/// A deleted range with up to this many keys is removed key by key. A range tombstone is a single
/// write, but slows down all reads of the database until it has reached the last level.
constexpr size_t kKeysRemovedSingly = 1'000;
/// Limit for the keys that are listed in advance.
constexpr size_t kListedBytesMax = 4 * limits::kMiB;

/// Rows that are deleted or expire together are often neighbours, and the step to the next row
/// costs a tenth of a lookup. It is tried for so many keys or more, until it has failed so often
/// more than it has succeeded.
constexpr size_t kNeighboursMin = 64;
constexpr int kMissesMax = 4;

/// Without the prefix of their tablet.
size_t bytes_of_keys(const std::vector<std::string>& keys) {
  size_t bytes = 0;
  for (const std::string& key : keys) bytes += key.size() - kTabletPrefixBytes;
  return bytes;
}

/// Passes the keys of the span from `from` on to `take`, until that returns false.
rocksdb::Status list_more(RocksEngine& engine, rocksdb::ReadOptions options, uint64_t fill_bytes,
                          const std::string& from, ListedSpan& listed,
                          const std::function<bool(std::string_view)>& take) {
  const rocksdb::Slice upper_bound = to_slice(listed.span.end);
  options.iterate_upper_bound = &upper_bound;
  SparingIterator it(engine.db(), options, fill_bytes);
  const StepCount steps;
  for (it->Seek(to_slice(from)); it->Valid(); it.step()) {
    listed.bytes += it->key().size() + it->value().size();
    if (!take(to_view(it->key()))) break;
  }
  listed.complete = !it->Valid();
  listed.steps += steps.rows();
  if (steps.is_high(listed.keys.size())) engine.garbage().stepped_over(listed.span, steps.rows());
  return it->status();
}

}  // namespace

Result<std::string_view> find_committed(const RocksState& state, std::string_view prefix,
                                        std::string_view key, const rocksdb::ReadOptions& options,
                                        rocksdb::PinnableSlice& found) {
  const rocksdb::Status read =
      get_row(state.engine.db(), options, DataKey(prefix, key).slice(), found);
  if (read.IsNotFound()) return std::string_view();
  MR_RETURN_IF_ERROR(read_status(read, state.group));
  return to_view(found);
}

RocksRows::RocksRows(RocksState& state, RocksBatch& batch, RocksState::Rows& prefetched,
                     StatePosition& layout, const std::optional<StatePosition>& neighbour,
                     RocksIdempotency& idempotency)
    : state_(state),
      batch_(batch),
      prefetched_(prefetched),
      layout_(layout),
      neighbour_(neighbour),
      idempotency_(idempotency) {}

Result<std::string_view> RocksRows::find(Space space, std::string_view key) {
  const TabletPrefix prefix = prefix_of(space, key);
  if (!batch_.rows.empty()) {
    if (const auto pending = batch_.rows.find(prefix.view(), key)) return *pending;
  }
  if (space == Space::kData && !prefetched_.empty()) {
    const auto it = prefetched_.find(key);
    if (it != prefetched_.end()) return std::string_view(it->second);
  }
  return find_committed(state_, prefix.view(), key, rocksdb::ReadOptions(), found_);
}

void RocksRows::put(Space space, std::string_view key, const ValueHead& head,
                    std::string_view value) {
  batch_.rows.put(prefix_of(space, key).view(), key, head.view(), value);
  if (space == Space::kData) {
    state_.pending_bytes.data += key.size() + head.view().size() + value.size();
    if (!prefetched_.empty()) prefetched_.erase(key);
    // It may have replaced, without reading it, a value that expires.
    if (head.view().size() == sizeof(Revision)) ++state_.expiry_doubts;
    return;
  }
  if (space == Space::kHistory) {
    state_.pending_bytes.history += key.size() + head.view().size() + value.size();
  }
  if (space != Space::kExpiry) return;
  batch_.has_expiry_rows = true;
  const WallTime at = decode_expiry_row(key)->at;
  if (!expires_first_ || at < expires_first_) expires_first_ = at;
}

void RocksRows::erase(Space space, std::string_view key, Revision at) {
  batch_.rows.erase(prefix_of(space, key).view(), key, at);
  // New writes free the space of the idempotency keys that they displace. A sweep counts its own.
  if (space != Space::kIdempotency) batch_.deleted_bytes += key.size() + kTombstoneBytes;
  if (space == Space::kData && !prefetched_.empty()) prefetched_.erase(key);
}

bool RocksRows::save_at_commit(std::string_view key, std::string_view saved_row,
                               size_t stored_bytes) {
  constexpr size_t kStoredBytesMin = 4 * limits::kKiB;
  if (stored_bytes < kStoredBytesMin ||
      batch_.rows.bytes() + stored_bytes <= limits::kApplyBytesPerCommit) {
    return false;
  }
  const TabletPrefix prefix = prefix_of(Space::kData, key);
  // The batch has this value already, so its copy at most doubles the batch.
  if (batch_.rows.find(prefix.view(), key)) return false;
  batch_.copies.add(prefix.with(key), prefix_of(Space::kHistory, saved_row).with(saved_row),
                    stored_bytes);
  return true;
}

Result<ListedSpan> RocksRows::keys_in(const DbSpan& span, size_t keys_max, size_t key_bytes_max) {
  const TabletPrefix prefix(tablet_of(span.begin), Space::kData);
  ListedSpan listed{span};
  const auto known = std::ranges::find_if(listed_, [&](const ListedSpan& other) {
    return other.span.begin == span.begin && other.span.end == span.end;
  });
  if (known != listed_.end()) {
    listed = std::move(*known);
    listed_.erase(known);
  }
  const auto pending_row = [&](std::string_view key) -> std::optional<std::string_view> {
    if (batch_.rows.empty()) return std::nullopt;
    return batch_.rows.find(prefix.view(), key.substr(kTabletPrefixBytes));
  };
  const auto is_pending = [&](std::string_view key) { return pending_row(key).has_value(); };
  std::vector<std::string>& keys = listed.keys;
  const std::string rest = keys.empty() ? span.begin : keys.back() + '\0';
  std::erase_if(keys, is_pending);
  size_t key_bytes = bytes_of_keys(keys);
  const auto has_room = [&] { return keys.size() <= keys_max && key_bytes <= key_bytes_max; };
  if (!listed.complete && has_room()) {
    const rocksdb::Status read =
        list_more(state_.engine, rocksdb::ReadOptions(), SparingIterator::kFillBytes, rest, listed,
                  [&](std::string_view key) {
                    if (is_pending(key)) return true;
                    key_bytes += keys.emplace_back(key).size() - kTabletPrefixBytes;
                    return has_room();
                  });
    MR_RETURN_IF_ERROR(read_status(read, state_.group));
  }
  // Rows that this batch has written.
  const auto committed_keys = static_cast<std::ptrdiff_t>(keys.size());
  for (size_t i = state_.first_pending_row; i < batch_.rows.size(); ++i) {
    const PendingRows::Row row = batch_.rows.row(i);
    if (row.key < span.begin || row.key >= span.end) continue;
    if (pending_row(row.key).value_or("").empty()) continue;
    keys.emplace_back(row.key);
    listed.bytes += row.key.size() + row.stored.size();
  }
  std::sort(keys.begin() + committed_keys, keys.end());
  keys.erase(std::unique(keys.begin() + committed_keys, keys.end()), keys.end());
  std::inplace_merge(keys.begin(), keys.begin() + committed_keys, keys.end());
  return listed;
}

Status RocksRows::erase_range(std::string_view start, std::string_view end, Revision at) {
  size_t key_bytes_left = kRangeChangeBytesMax;
  for (const StatePosition& extent : extents_of(layout_)) {
    const DbSpan span = data_span(extent, start, end);
    if (span.begin < span.end) MR_RETURN_IF_ERROR(erase_span(span, at, key_bytes_left));
  }
  return Status::ok();
}

Status RocksRows::erase_span(const DbSpan& span, Revision at, size_t& key_bytes_left) {
  const TabletPrefix prefix(tablet_of(span.begin), Space::kData);
  const size_t keys_max = state_.watched ? kRangeChangesMax : kKeysRemovedSingly;
  Result<ListedSpan> listed = keys_in(span, keys_max, key_bytes_left);
  if (!listed) return listed.status();
  prefetched_.clear();
  std::vector<std::string>& keys = listed->keys;
  // Most of the listing may have run on the pool, but the group has waited for it.
  admission::Meter::count(std::max<uint64_t>(listed->steps, keys.size()) * admission::kRowCost +
                          listed->bytes);
  if (keys.empty()) return Status::ok();
  state_.expiry_doubts = kExpiryDoubtsMax;
  batch_.deleted_bytes += listed->bytes + keys.size() * kTombstoneBytes;
  // The list is complete only if it is within both limits.
  const size_t key_bytes = bytes_of_keys(keys);
  const bool is_complete = keys.size() <= keys_max && key_bytes <= key_bytes_left;
  key_bytes_left -= std::min(key_bytes, key_bytes_left);
  if (is_complete && keys.size() <= kKeysRemovedSingly) {
    for (const std::string& key : keys) {
      batch_.rows.erase(prefix.view(), std::string_view(key).substr(kTabletPrefixBytes), at);
    }
    return Status::ok();
  }
  MR_COVERAGE("kv: a range deleted as a whole");
  if (!listed->complete) batch_.deleted_bytes += GarbageCollector::kFlushBytesMax;
  if (!is_complete) {
    keys.clear();
    forget_changes(at);
  }
  batch_.rows.erase_range(span.begin, span.end, keys, at);
  return Status::ok();
}

Result<RangeDescriptor> RocksRows::take_rows(const MergeStep& step) {
  if (!neighbour_ || !is_frozen_for(step, neighbour_->position.descriptor)) {
    return neighbour_missing(step);
  }
  const RangeDescriptor& frozen = neighbour_->position.descriptor;
  Result<TxnRows> locks = read_txn_rows(state_.engine, *neighbour_);
  if (!locks) return locks.status();
  state_.locks->add(std::move(*locks));
  MR_RETURN_IF_ERROR(idempotency_.discard(layout_));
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

Result<IdempotencyIndex*> RocksRows::idempotency_index() {
  MR_RETURN_IF_ERROR(idempotency_.load());
  return &idempotency_;
}

void read_rows(const RocksState& state, std::vector<std::string> keys, size_t bytes_max,
               const std::function<void(std::string_view key, std::string_view stored)>& take) {
  std::ranges::sort(keys);
  std::unique_ptr<rocksdb::Iterator> it;
  if (keys.size() >= kNeighboursMin) {
    rocksdb::ReadOptions options;
    options.max_skippable_internal_keys = kNeighboursMin;
    it.reset(state.engine.db().NewIterator(options));
  }
  int misses = 0;
  rocksdb::PinnableSlice found;
  size_t bytes = 0;
  const auto pass_on = [&](std::string_view key, std::string_view stored) {
    bytes += stored.size();
    take(key, stored);
  };
  for (const std::string& key : keys) {
    if (bytes >= bytes_max) return;
    Progress::note();
    if (it != nullptr) {
      const auto is_there = [&] { return it->Valid() && to_view(it->key()) == key; };
      if (it->Valid()) it->Next();
      misses += is_there() ? -1 : 1;
      if (!is_there()) it->Seek(to_slice(key));
      // A piece of a backup usually goes where there are no rows, which this one seek has shown.
      if (&key == &keys.front() && it->status().ok() &&
          (!it->Valid() || to_view(it->key()) > keys.back())) {
        for (const std::string& absent : keys) take(absent, {});
        return;
      }
      const bool taken = is_there() && !it->value().empty();
      if (taken) pass_on(key, to_view(it->value()));
      if (misses > kMissesMax) it.reset();
      if (taken) continue;
    }
    const Result<std::string_view> stored =
        find_committed(state, key, {}, rocksdb::ReadOptions(), found);
    if (stored) pass_on(key, *stored);
  }
}

std::vector<ListedSpan> list_keys(const RocksState& state, LogIndex at, bool is_next,
                                  std::string_view start, std::string_view end) {
  RocksView view(state);
  if (!view.open(ReadTier::kAny)) return {};
  const bool is_current = view.at().position.index == at;
  // Where the worker may have to list the keys again, it is to find them in the cache.
  const uint64_t fill_bytes = is_current && is_next ? SparingIterator::kFillBytes : UINT64_MAX;
  std::vector<ListedSpan> spans;
  size_t key_bytes = 0;
  for (const StatePosition& extent : extents_of(view.at())) {
    ListedSpan listed{data_span(extent, start, end)};
    if (listed.span.begin >= listed.span.end || key_bytes >= kListedBytesMax) continue;
    const rocksdb::Status read =
        list_more(state.engine, view.options(ReadTier::kAny), fill_bytes, listed.span.begin, listed,
                  [&](std::string_view key) {
                    Progress::note();
                    key_bytes += listed.keys.emplace_back(key).size();
                    return key_bytes < kListedBytesMax && listed.keys.size() <= kRangeChangesMax;
                  });
    if (!read.ok()) return {};
    spans.push_back(std::move(listed));
  }
  if (!is_current) return {};
  return spans;
}

Result<TxnRows> read_txn_rows(RocksEngine& engine, const StatePosition& state) {
  TxnRows found;
  if (state.position.descriptor.version == 0) return found;  // It is no range, or has no keys.
  RowWalker rows(engine.db(), rocksdb::ReadOptions(), state, Space::kTransactions);
  for (; rows.valid(); rows.next()) MR_RETURN_IF_ERROR(found.add(rows.row()));
  MR_RETURN_IF_ERROR(from_rocks(rows.status(), "read the locks of a range"));
  return found;
}

Status for_each_row(const RocksState& state, Space space,
                    const std::function<Status(const Record&)>& take) {
  RocksView view(state);
  MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
  RowWalker rows(state.engine.db(), view.options(ReadTier::kAny), view.at(), space);
  for (; rows.valid(); rows.next()) {
    Progress::note();
    MR_RETURN_IF_ERROR(take(rows.row()));
  }
  return read_status(rows.status(), state.group);
}

}  // namespace multiraft::kv
