#pragma once
// Proves that a walk over a group's rows has left out no table file.
//
// An iterator that loses a file, or the rest of a level, looks just like one that has reached its
// end, and a snapshot made with it would have a valid checksum. So the walk is checked against a
// second source: the manifest names the first and the last key of every file, and these witnesses
// are looked up one by one, without an iterator. The walk must return exactly what a lookup finds.

#include <rocksdb/db.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "kv/record.h"
#include "kv/rocks/rocks_keys.h"
#include "multiraft/status.h"

namespace multiraft::kv {

/// The first and last keys of all table files of one database. Thread-safe.
class TableBorders {
 public:
  using Keys = std::shared_ptr<const std::vector<std::string>>;
  /// Sorted. Asks the database for them only if its files have changed.
  Keys current(rocksdb::DB& db);

 private:
  Mutex mutex_;
  uint64_t version_ MR_GUARDED_BY(mutex_) = 0;
  Keys keys_ MR_GUARDED_BY(mutex_);
};

/// Checks one walk over a space whose rows are ordered by the user's keys. All methods may read the
/// disk, and return kCorruption if the walk and the database disagree.
class WalkCheck {
 public:
  /// For a walk that starts at the row `from`. `options` has the walk's snapshot.
  WalkCheck(rocksdb::DB& db, const rocksdb::ReadOptions& options, TableBorders::Keys borders,
            const StatePosition& state, Space space, std::string_view from);

  /// The walk has returned this row.
  Status saw(const Record& row);
  /// The walk has no more rows.
  Status ended();

 private:
  /// The next witness, as a key of the database. There must be one.
  std::string_view witness() const { return left_.front().front(); }
  /// Compares the next witness with what the walk has returned for it; empty: nothing.
  Status take_witness(std::string_view stored);

  rocksdb::DB& db_;
  const rocksdb::ReadOptions options_;
  const TableBorders::Keys borders_;
  std::deque<std::span<const std::string>> left_;  ///< For each extent; none is empty.
};

}  // namespace multiraft::kv
