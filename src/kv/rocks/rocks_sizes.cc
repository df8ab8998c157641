// Estimates the footprint of a range, and finds its middle.

#include <rocksdb/iterator.h>

#include <algorithm>
#include <numeric>
#include <vector>

#include "kv/range_split.h"
#include "kv/rocks/idempotency_disk.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {
namespace {

/// Each step halves the remaining keys. More steps would be finer than the database's estimates.
constexpr int kStepsMax = 40;
/// The search for the middle ignores one part in so many of a range, if that saves a flush.
constexpr uint64_t kUnflushedShare = 8;

/// In table files only. The database's estimate for memtables depends on the random shape of a skip
/// list: it can be zero for megabytes of rows, and stays so until the next write.
Result<uint64_t> bytes_between(rocksdb::DB& db, std::string_view begin, std::string_view end) {
  const rocksdb::Range range(to_slice(begin), to_slice(end));
  rocksdb::SizeApproximationOptions options;
  options.include_memtables = false;
  uint64_t bytes = 0;
  const rocksdb::Status status =
      db.GetApproximateSizes(options, db.DefaultColumnFamily(), &range, 1, &bytes);
  MR_RETURN_IF_ERROR(from_rocks(status, "estimate the size of a range"));
  return bytes;
}

Result<std::vector<uint64_t>> sizes_of(rocksdb::DB& db, const std::vector<StatePosition>& extents) {
  std::vector<uint64_t> sizes;
  for (const StatePosition& extent : extents) {
    const DbSpan span = db_span_of(extent, Space::kData);
    const Result<uint64_t> bytes = bytes_between(db, span.begin, span.end);
    if (!bytes) return bytes.status();
    sizes.push_back(*bytes);
  }
  return sizes;
}

Result<uint64_t> bytes_of_space(rocksdb::DB& db, const StatePosition& state, Space space) {
  uint64_t sum = 0;
  for (const StatePosition& extent : extents_of(state)) {
    const DbSpan span = db_span_of(extent, space);
    const Result<uint64_t> bytes = bytes_between(db, span.begin, span.end);
    if (!bytes) return bytes.status();
    sum += *bytes;
  }
  return sum;
}

/// The eight bytes of the key after the first `common` bytes, as a number.
uint64_t digits(std::string_view key, size_t common) {
  uint64_t number = 0;
  for (size_t i = common; i < common + sizeof number; ++i) {
    number = number << 8 | (i < key.size() ? static_cast<unsigned char>(key[i]) : 0);
  }
  return number;
}

/// A key about half way between the two, by the value of their bytes.
std::string between(std::string_view low, std::string_view high) {
  const auto [at, unused] = std::mismatch(low.begin(), low.end(), high.begin(), high.end());
  const auto common = static_cast<size_t>(at - low.begin());
  const uint64_t from = digits(low, common);
  std::string key(low.substr(0, common));
  append_big_endian(from + (digits(high, common) - from) / 2, key);
  return key;
}

/// Searches the row before which about so many bytes are stored; empty if there is only one row.
/// `it` ends with the span, and the caller must check its status.
Result<std::string> bisect(rocksdb::DB& db, rocksdb::Iterator& it, const DbSpan& span,
                           uint64_t bytes_before) {
  it.Seek(to_slice(span.begin));
  if (it.Valid()) it.Next();
  if (!it.Valid()) return std::string();
  std::string low = it.key().ToString();  // Only later rows can be the border.
  it.SeekToLast();
  if (!it.Valid()) return low;
  // Both are existing rows, so the common beginning of all keys in between is known.
  std::string high = it.key().ToString();
  for (int step = 0; step < kStepsMax && low < high; ++step) {
    const std::string middle = between(low, high);
    if (middle <= low) break;
    it.Seek(to_slice(middle));
    if (!it.Valid()) break;
    std::string row = it.key().ToString();
    const Result<uint64_t> before = bytes_between(db, span.begin, row);
    if (!before) return before.status();
    if (*before <= bytes_before) {
      low = std::move(row);
      continue;
    }
    it.SeekForPrev(to_slice(middle));
    if (!it.Valid()) break;
    high = it.key().ToString();
  }
  it.SeekForPrev(to_slice(low));
  if (it.Valid()) it.Prev();
  return it.Valid() ? shortest_border(to_view(it.key()), low) : low;
}

}  // namespace

Result<uint64_t> RocksState::approximate_bytes() const {
  RocksView view(*this);
  MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
  const Result<uint64_t> stored = bytes_of_space(engine.db(), view.at(), Space::kData);
  if (!stored) return stored.status();
  return *stored + unflushed_bytes().data;
}

Result<Footprint> RocksState::footprint() const {
  RocksView view(*this);
  MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
  const StatePosition& at = view.at();
  if (at.absorbed) return Footprint();
  const Result<uint64_t> data = bytes_of_space(engine.db(), at, Space::kData);
  if (!data) return data.status();
  const PutBytes unflushed = unflushed_bytes();
  Footprint found{*data + unflushed.data};
  if (at.position.descriptor.saved_through) {
    const Result<uint64_t> history = bytes_of_space(engine.db(), at, Space::kHistory);
    if (!history) return history.status();
    found.history_bytes = *history + unflushed.history;
  }
  const Result<std::optional<IndexHead>> head =
      read_index_head(engine.db(), group, at, view.options(ReadTier::kAny).snapshot);
  if (!head) return head.status();
  // Without an index, as after a split or a merge, every request has its row.
  const Result<uint64_t> requests = *head ? Result<uint64_t>((*head)->totals.stored_bytes())
                                          : bytes_of_space(engine.db(), at, Space::kIdempotency);
  if (!requests) return requests.status();
  found.request_bytes = *requests;
  return found;
}

PutBytes RocksState::unflushed_bytes() const {
  const MutexLock lock(mutex);
  return durability.bytes_after(engine.tracker().durable_epoch());
}

Result<std::optional<std::string>> RocksState::split_key() const {
  // The search weighs only table files. But a flush concerns all groups, and a range that cannot be
  // split is searched again and again.
  const Result<uint64_t> bytes = approximate_bytes();
  if (!bytes) return bytes.status();
  if (unflushed_bytes().data > *bytes / kUnflushedShare) MR_RETURN_IF_ERROR(engine.flush());
  RocksView view(*this);
  MR_RETURN_IF_ERROR(view.open(ReadTier::kAny));
  const std::vector<StatePosition> extents = extents_of(view.at());
  if (extents.empty()) return std::optional<std::string>();
  const Result<std::vector<uint64_t>> sizes = sizes_of(engine.db(), extents);
  if (!sizes) return sizes.status();
  // The extent in which the middle lies.
  uint64_t wanted = std::accumulate(sizes->begin(), sizes->end(), uint64_t{0}) / 2;
  size_t middle = 0;
  while (middle + 1 < extents.size() && (*sizes)[middle] <= wanted) wanted -= (*sizes)[middle++];
  const DbSpan span = db_span_of(extents[middle], Space::kData);
  const rocksdb::Slice upper_bound = to_slice(span.end);
  rocksdb::ReadOptions options;
  options.iterate_upper_bound = &upper_bound;
  const std::unique_ptr<rocksdb::Iterator> it(engine.db().NewIterator(options));
  const Result<std::string> row = bisect(engine.db(), *it, span, wanted);
  if (closed) return closed_status();
  if (!row) return row.status();
  MR_RETURN_IF_ERROR(from_rocks(it->status(), "look for the middle of a range"));
  if (!row->empty()) return std::optional<std::string>(row->substr(kTabletPrefixBytes));
  if (extents.size() == 1) return std::optional<std::string>();
  return std::optional(extents[std::max<size_t>(middle, 1)].position.descriptor.start);
}

}  // namespace multiraft::kv
