#include "kv/rocks/expiry_index.h"

#include <rocksdb/iterator.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/coverage.h"
#include "base/span.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/rocks_get.h"

namespace multiraft::kv {
namespace {

/// How far a scan reads ahead of the clock. A range is searched at most once in this time for the
/// sake of its neighbours' keys.
constexpr uint64_t kHorizonMs = 10'000;
/// Limits for one call, which holds a thread of the pool.
constexpr size_t kRowsScannedAtOnce = 250'000;
constexpr int kRemovalsPerSearch = 16;
constexpr size_t kRowsRemovedAtOnce = 1'024;

/// A scrub samples so many rows at each of so many places, and goes on from there as long as one
/// row in kOutdatedShare is outdated.
constexpr size_t kRowsPerSample = 32;
constexpr uint64_t kSamplesPerTablet = 16;
constexpr size_t kOutdatedShare = 8;
/// Limits for one call.
constexpr size_t kRowsScrubbedAtOnce = 500'000;
constexpr int kTabletsScrubbedAtOnce = 256;

std::string index_key(TabletId tablet, uint64_t at, std::string_view key = {}) {
  return TabletPrefix(tablet, Space::kExpiry).with(expiry_row(WallTime(at), key));
}

Result<ExpiryRow> decode_index_key(std::string_view key) {
  const std::optional<ExpiryRow> row = decode_expiry_row(key.substr(kTabletPrefixBytes));
  if (!row) return Status(StatusCode::kCorruption, "a row of the expiry index does not decode");
  return *row;
}

Status index_status(const rocksdb::Status& status) {
  return from_rocks(status, "read the expiry index");
}

/// An iterator whose end can be changed before each seek. Without a tight end, RocksDB would step
/// over any number of deleted rows to find the next one.
class IndexReader {
 public:
  explicit IndexReader(rocksdb::DB& db) : db_(db) {}

  rocksdb::Iterator& seek(const std::string& from, std::string end) {
    end_ = std::move(end);
    bound_ = to_slice(end_);
    if (it_ == nullptr) {
      rocksdb::ReadOptions options;
      options.iterate_upper_bound = &bound_;
      it_.reset(db_.NewIterator(options));
    }
    it_->Seek(to_slice(from));
    return *it_;
  }

 private:
  rocksdb::DB& db_;
  std::string end_;
  rocksdb::Slice bound_;
  std::unique_ptr<rocksdb::Iterator> it_;
};

/// The borders of an extent as TabletTimes names them.
std::pair<std::string, std::string> borders_of(const StatePosition& extent) {
  const RangeDescriptor& range = extent.position.descriptor;
  if (range.kind != RangeDescriptor::Kind::kRange) return {};
  return {range.start, range.end};
}

/// The time before which the tablet's index has this many bytes in table files.
uint64_t time_after_bytes(rocksdb::DB& db, TabletId tablet, uint64_t bytes) {
  const std::string begin = index_key(tablet, 0);
  uint64_t at = 0;
  for (uint64_t bit = uint64_t{1} << 47; bit > 0; bit >>= 1) {
    if (table_bytes(db, {begin, index_key(tablet, at | bit)}) <= bytes) at |= bit;
  }
  return at;
}

}  // namespace

struct ExpiryIndex::Search {
  TabletId tablet;
  TabletTimes& times;
  std::string start;
  std::string end;
  uint64_t now = 0;
};

struct ExpiryIndex::Scrub {
  const std::atomic<bool>& cancelled;
  size_t rows_read = 0;
  std::string reached{};  ///< In the current tablet: the first row that was not looked at.

  bool must_stop() const { return cancelled || rows_read >= kRowsScrubbedAtOnce; }
};

std::shared_ptr<ExpiryIndex::Tablet> ExpiryIndex::tablet(TabletId id) {
  std::shared_ptr<Tablet>& entry = tablets_[id];
  if (entry == nullptr) entry = std::make_shared<Tablet>(budget_);
  return entry;
}

void ExpiryIndex::own(const StatePosition& state) {
  // An explicit group is alone in its tablet, so it is early enough to meet it at its first search.
  const RangeDescriptor& range = state.position.descriptor;
  if (range.kind != RangeDescriptor::Kind::kRange || range.version == 0) return;
  const MutexLock lock(mutex_);
  for (const StatePosition& extent : extents_of(state)) {
    const auto [start, end] = borders_of(extent);
    tablet(extent.tablet)->times.own(start, end);
  }
}

void ExpiryIndex::disown(const StatePosition& extent) {
  const auto [start, end] = borders_of(extent);
  const MutexLock lock(mutex_);
  const auto found = tablets_.find(extent.tablet);
  if (found != tablets_.end()) found->second->times.disown(start, end);
}

void ExpiryIndex::forget(TabletId id) {
  const MutexLock lock(mutex_);
  tablets_.erase(id);
  doubted_.erase(id);
}

void ExpiryIndex::doubt(const StatePosition& state) {
  if (!state.expires) return;
  const MutexLock lock(mutex_);
  doubted_.try_emplace(state.tablet);
  for (const Extent& extent : state.further) doubted_.try_emplace(extent.tablet);
}

void ExpiryIndex::committed(const PendingRows& rows) {
  const MutexLock lock(mutex_);
  for (size_t i = 0; i < rows.size(); ++i) {
    const PendingRows::Row row = rows.row(i);
    const bool indexes = row.key[kTabletPrefixBytes - 1] == static_cast<char>(Space::kExpiry);
    if (!indexes || row.stored.empty()) continue;
    if (!suspects_.empty()) suspects_.erase(std::string(row.key));
    const auto found = tablets_.find(tablet_of(row.key));
    if (found == tablets_.end()) continue;
    const ExpiryRow expiring = *decode_index_key(row.key);
    found->second->times.note(expiring.at.value, expiring.key);
  }
}

Result<ExpiryIndex::Due> ExpiryIndex::find_due(const StatePosition& state, WallTime now,
                                               size_t keys_max) {
  Due due;
  for (const StatePosition& extent : extents_of(state)) {
    MR_RETURN_IF_ERROR(add_due(extent, std::min(now.value, kNever - kHorizonMs), keys_max, due));
  }
  if (state.further.empty()) return due;
  std::ranges::sort(due.keys, {}, [](const ExpiredKey& key) { return std::tie(key.at, key.key); });
  if (due.keys.size() > keys_max) due.keys.resize(keys_max);
  return due;
}

Status ExpiryIndex::add_due(const StatePosition& extent, uint64_t now, size_t keys_max, Due& due) {
  const auto [start, end] = borders_of(extent);
  std::shared_ptr<Tablet> shared;
  {
    const MutexLock lock(mutex_);
    shared = tablet(extent.tablet);
    shared->times.own(start, end);
  }
  const MutexLock reading(shared->reading);
  MR_RETURN_IF_ERROR(scan(extent.tablet, shared->times, now));
  const Search wanted{extent.tablet, shared->times, start, end, now};
  Rows rows;
  Result<uint64_t> first = search(wanted, keys_max, rows);
  // The leader proposes only the rows that it has. One that it lacks would stay the first of this
  // replica for ever.
  for (int round = 0; first && !rows.empty() && round < kRemovalsPerSearch; ++round) {
    const Result<bool> outdated = is_outdated(rows.front());
    if (!outdated) return outdated.status();
    if (!*outdated) break;
    first = search(wanted, kRowsRemovedAtOnce, rows);
    if (!first || !remove_outdated(rows)) break;
    first = search(wanted, keys_max, rows);
  }
  if (!first) return first.status();
  if (rows.size() > keys_max) rows.resize(keys_max);
  for (const std::string& key : rows) {
    const ExpiryRow row = *decode_index_key(key);
    due.keys.push_back({row.at, std::string(row.key)});
  }
  const WallTime at(std::max<uint64_t>(*first, 1));
  if (*first != kNever && (!due.first || at < due.first)) due.first = at;
  return Status::ok();
}

Status ExpiryIndex::scan(TabletId id, TabletTimes& times, uint64_t now) {
  std::optional<TimeSpan> span;
  {
    const MutexLock lock(mutex_);
    span = times.begin_scan(now, now + kHorizonMs);
  }
  if (!span) return Status::ok();
  IndexReader reader(db_);
  rocksdb::Iterator& it = reader.seek(index_key(id, span->from), index_key(id, kNever));
  Status status;
  Rows ownerless;
  uint64_t reached = span->from;
  for (size_t count = 0; it.Valid(); it.Next(), ++count) {
    const Result<ExpiryRow> row = decode_index_key(to_view(it.key()));
    if (!row) {
      status = row.status();
      break;
    }
    const bool later = std::exchange(reached, row->at.value) != row->at.value;
    if (reached >= span->until || (later && count >= kRowsScannedAtOnce)) break;
    const MutexLock lock(mutex_);
    if (times.note(reached, row->key)) continue;
    if (ownerless.size() < kRowsRemovedAtOnce) {
      ownerless.push_back(it.key().ToString());
    } else {
      doubted_.try_emplace(id);
    }
  }
  if (status) status = index_status(it.status());
  {
    const MutexLock lock(mutex_);
    times.end_scan(status && !it.Valid() ? kNever : reached);
  }
  // What remains after a failure harms nobody.
  if (!ownerless.empty()) (void)remove_outdated(ownerless);
  return status;
}

/// Gets the first rows of a range that are due. Returns the time of its first row, or an earlier.
Result<uint64_t> ExpiryIndex::search(const Search& search, size_t rows_max, Rows& rows) {
  rows.clear();
  IndexPlace head;
  {
    const MutexLock lock(mutex_);
    head = search.times.begin_search(search.start, search.end);
  }
  const auto span_from = [&](uint64_t time) {
    const MutexLock lock(mutex_);
    return search.times.span_from(time);
  };
  IndexReader reader(db_);
  std::optional<IndexPlace> first;
  bool ended = false;
  for (auto span = span_from(0); span && !ended; span = span_from(span->until)) {
    if (span->from > search.now) {
      if (!first) first = {span->from};
      break;
    }
    const std::string& from =
        span->from == head.at ? std::max(head.key, search.start) : search.start;
    rocksdb::Iterator& it =
        reader.seek(index_key(search.tablet, span->from, from),
                    search.end.empty() ? index_key(search.tablet, span->until)
                                       : index_key(search.tablet, span->until - 1, search.end));
    for (; it.Valid(); it.Next()) {
      const Result<ExpiryRow> row = decode_index_key(to_view(it.key()));
      if (!row) return row.status();
      if (!span_of(search).contains(row->key)) continue;
      if (!first) first = {row->at.value, std::string(row->key)};
      ended = row->at.value > search.now;
      if (!ended) rows.push_back(it.key().ToString());
      ended = ended || rows.size() >= rows_max;
      if (ended) break;
    }
    MR_RETURN_IF_ERROR(index_status(it.status()));
  }
  const MutexLock lock(mutex_);
  return search.times.end_search(first.value_or(IndexPlace()));
}

Result<bool> ExpiryIndex::is_outdated(const std::string& key) {
  const Result<ExpiryRow> row = decode_index_key(key);
  if (!row) return row.status();
  rocksdb::PinnableSlice found;
  const rocksdb::Status read =
      get_row(db_, rocksdb::ReadOptions(),
              TabletPrefix(tablet_of(key), Space::kData).with(row->key), found);
  if (read.IsNotFound()) return true;
  MR_RETURN_IF_ERROR(index_status(read));
  const std::optional<StoredValue> stored = decode_stored(to_view(found));
  return stored && stored->expires_at != row->at;
}

Result<size_t> ExpiryIndex::remove_outdated(const Rows& rows) {
  const MutexLock removing(removing_);
  {
    const MutexLock lock(mutex_);
    suspects_ = {rows.begin(), rows.end()};
  }
  std::vector<const std::string*> outdated;
  for (const std::string& row : rows) {
    // A row that cannot be checked stays. Those who need its key report the error.
    const Result<bool> found = is_outdated(row);
    if (found && *found) outdated.push_back(&row);
  }
  std::unique_lock gate(write_gate_, std::defer_lock);
  if (!outdated.empty()) gate.lock();
  absl::flat_hash_set<std::string> unwritten;
  {
    const MutexLock lock(mutex_);
    unwritten.swap(suspects_);
  }
  rocksdb::WriteBatch batch;
  for (const std::string* row : outdated) {
    if (!unwritten.contains(*row)) continue;
    MR_RETURN_IF_ERROR(from_rocks(batch.Delete(*row), "buffer a removal"));
  }
  if (batch.Count() == 0) return size_t{0};
  MR_COVERAGE("kv: outdated rows of the expiry index removed");
  // Flushes keep the order of writes, so no crash brings a key back without its row.
  const rocksdb::Status written = db_.Write(unlogged(/*no_slowdown=*/true), &batch);
  MR_RETURN_IF_ERROR(from_rocks(written, "write to the expiry index"));
  removed_bytes_ += batch.GetDataSize() + batch.Count() * kTombstoneBytes;
  return size_t{batch.Count()};
}

bool ExpiryIndex::scrub(const std::atomic<bool>& cancelled) {
  Scrub scrub{cancelled};
  for (int count = 0; count < kTabletsScrubbedAtOnce; ++count) {
    TabletId id;
    {
      const MutexLock lock(mutex_);
      if (doubted_.empty()) return false;
      // In turns, because a tablet may be doubted again and again.
      auto next = doubted_.upper_bound(scrubbed_last_);
      if (next == doubted_.end()) next = doubted_.begin();
      scrubbed_last_ = id = next->first;
      scrub.reached = std::move(next->second);
      doubted_.erase(next);
    }
    const bool resumed = !scrub.reached.empty();
    const Status status = scrub_tablet(id, scrub);
    // A damaged table does not get better by reading it again.
    if (status.code() == StatusCode::kCorruption) continue;
    const MutexLock lock(mutex_);
    if (!status || scrub.must_stop()) {
      doubted_[id] = std::move(scrub.reached);
      return true;
    }
    // The part before the interruption may have been doubted again.
    if (resumed) doubted_.try_emplace(id);
  }
  return true;
}

Status ExpiryIndex::scrub_tablet(TabletId id, Scrub& scrub) {
  const DbSpan all{index_key(id, 0), index_key(id, kNever)};
  const uint64_t bytes = table_bytes(db_, all);
  const uint64_t samples = std::clamp<uint64_t>(bytes / (16 * limits::kKiB), 1, kSamplesPerTablet);
  IndexReader reader(db_);
  for (uint64_t sample = 0; sample < samples && !scrub.must_stop(); ++sample) {
    const std::string place =
        sample == 0 ? std::max(all.begin, scrub.reached)
                    : index_key(id, time_after_bytes(db_, id, bytes / samples * sample));
    if (place < scrub.reached) continue;
    rocksdb::Iterator& it = reader.seek(place, all.end);
    MR_RETURN_IF_ERROR(scrub_from(it, scrub));
    if (!it.Valid()) break;
  }
  return Status::ok();
}

Status ExpiryIndex::scrub_from(rocksdb::Iterator& it, Scrub& scrub) {
  for (size_t wanted = kRowsPerSample;; wanted = std::min(2 * wanted, kRowsRemovedAtOnce)) {
    Rows rows;
    for (; it.Valid() && rows.size() < wanted; it.Next()) rows.push_back(it.key().ToString());
    MR_RETURN_IF_ERROR(index_status(it.status()));
    const Result<size_t> removed = remove_outdated(rows);
    if (!removed) return removed.status();
    scrub.rows_read += rows.size();
    if (!it.Valid()) return Status::ok();
    scrub.reached = it.key().ToString();
    if (*removed * kOutdatedShare < rows.size() || scrub.must_stop()) return Status::ok();
  }
}

}  // namespace multiraft::kv
