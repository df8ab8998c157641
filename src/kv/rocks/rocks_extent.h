#pragma once
// Which rows of the database belong to a group.
//
//   tablet 9:   data [a.........m.........z)   idempotency [a....m....z)   expiry, in order of time
//                    |  range 1 | range 2 |
//
// A split leaves all rows in place, and both halves continue to use the same tablet. So a tablet
// belongs to one group, or its rows are divided among ranges by their keys. A merge leaves them
// in place too: the left range then has several extents, unless both had the same tablet.

#include <absl/container/flat_hash_map.h>
#include <rocksdb/db.h>

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "kv/range_descriptor.h"
#include "kv/record.h"
#include "kv/rocks/rocks_keys.h"
#include "kv/row_keys.h"

namespace multiraft::kv {

/// Keys of the database from `begin` on, before `end`.
struct DbSpan {
  std::string begin;
  std::string end;
};

/// The size of the span's rows in table files, deleted ones included; precise to a block. May read
/// the disk; 0 if that fails.
uint64_t table_bytes(rocksdb::DB& db, const DbSpan& span);

/// One state for each extent, as if it were a range of its own. None if the range was absorbed.
std::vector<StatePosition> extents_of(const StatePosition& state);
/// The tablet in which this row of the group is stored.
TabletId tablet_of_row(const StatePosition& state, Space space, std::string_view row);
/// Gives `upper`, a copy of `lower`, the extents from `key` on, and `lower` those before it.
/// Returns true if one extent was cut in two.
bool divide_extents(std::string_view key, StatePosition& lower, StatePosition& upper);
/// Adds the extents of the right neighbour. Returns true if two extents have become one.
bool append_extents(const StatePosition& right, StatePosition& left);

/// The span with the rows of this space, for a state with one extent. For Space::kExpiry it also
/// contains rows of other ranges in the tablet; see owns_row().
inline DbSpan db_span_of(const StatePosition& state, Space space) {
  const TabletPrefix begin(state.tablet, space);
  const TabletPrefix end(state.tablet, static_cast<uint8_t>(static_cast<uint8_t>(space) + 1));
  DbSpan span{std::string(begin.view()), std::string(end.view())};
  const RangeDescriptor& descriptor = state.position.descriptor;
  if (descriptor.kind != RangeDescriptor::Kind::kRange || space == Space::kExpiry) return span;
  const auto bound = [space](std::string_view key) {
    return space == Space::kData ? std::string(key) : idempotency_bound(key);
  };
  if (!descriptor.end.empty()) span.end = begin.with(bound(descriptor.end));
  span.begin += bound(descriptor.start);
  return span;
}

/// True if this row, which is in one of the group's spans, belongs to the group.
inline bool owns_row(const RangeDescriptor& descriptor, Space space, std::string_view row) {
  if (descriptor.kind != RangeDescriptor::Kind::kRange || space != Space::kExpiry) return true;
  if (descriptor.is_unclaimed()) return true;  // Such a range is alone in its tablet.
  const std::optional<ExpiryRow> expiring = decode_expiry_row(row);
  return !expiring || descriptor.contains(expiring->key);  // Others report malformed rows.
}

/// The span with the keys of [start, end) that a state with one extent has; perhaps empty.
DbSpan data_span(const StatePosition& extent, std::string_view start, std::string_view end);

/// Walks over the rows of one space of a group, in the order of their keys, through all extents.
class RowWalker {
 public:
  /// Starts at the first row that is not before `from`.
  RowWalker(rocksdb::DB& db, rocksdb::ReadOptions options, const StatePosition& state, Space space,
            std::string_view from = {});

  /// False at the end, and after an error.
  bool valid() const { return current_ != nullptr; }
  /// Valid until next().
  Record row() const;
  void next();
  const rocksdb::Status& status() const { return status_; }

 private:
  struct Source {
    RangeDescriptor borders;
    std::string end;
    rocksdb::Slice upper_bound;  ///< Points into `end`.
    std::unique_ptr<rocksdb::Iterator> rows;
  };
  /// Skips the rows of other ranges.
  void settle(Source& source);
  void choose();

  const Space space_;
  std::deque<Source> sources_;  ///< Elements never move.
  Source* current_ = nullptr;
  rocksdb::Status status_;
};

/// Counts the tablets in which several extents lie. Thread-safe.
class SharedTablets {
 public:
  /// Another extent now lies in this tablet.
  void join(TabletId tablet) {
    const MutexLock lock(mutex_);
    ++others_[tablet];
  }
  /// One of its extents is gone.
  void leave(TabletId tablet) {
    const MutexLock lock(mutex_);
    const auto it = others_.find(tablet);
    if (it != others_.end() && --it->second == 0) others_.erase(it);
  }
  bool contains(TabletId tablet) const {
    const MutexLock lock(mutex_);
    return others_.contains(tablet);
  }

 private:
  mutable Mutex mutex_;
  /// Number of extents in a tablet, minus one.
  absl::flat_hash_map<TabletId, uint32_t> others_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::kv
