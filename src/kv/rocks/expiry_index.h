#pragma once
// Finds expired keys in the rows of Space::kExpiry, and removes rows that are outdated.
//
// Every key that expires has its row. The reverse is not true: a put without options, the deletion
// of a range and the departure of a replica leave rows behind, because finding them would need
// reads. Such rows are no part of the replicated state, so each node removes its own.

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>
#include <rocksdb/db.h>

#include <atomic>
#include <memory>
#include <shared_mutex>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "kv/kv_engine.h"
#include "kv/rocks/pending_rows.h"
#include "kv/rocks/rocks_keys.h"
#include "kv/rocks/tablet_times.h"

namespace multiraft::kv {

/// One per database. Thread-safe.
class ExpiryIndex {
 public:
  /// It orders writes to the database and guards no data, so there is nothing to analyze.
  using WriteGate = std::shared_mutex;

  explicit ExpiryIndex(rocksdb::DB& db) : db_(db) {}

  // These never wait for the disk.

  /// A replica was opened, or its borders have changed.
  void own(const StatePosition& state);
  /// The keys of this extent have left a tablet that others still use.
  void disown(const StatePosition& extent);
  /// All rows of the tablet were deleted.
  void forget(TabletId tablet);
  /// Rows of this state may be outdated; scrub() will look.
  void doubt(const StatePosition& state);
  /// Must be held from before a batch with new rows of the index is written until committed().
  std::shared_lock<WriteGate> writing() { return std::shared_lock(write_gate_); }
  void committed(const PendingRows& rows);
  /// The size of the outdated rows that were removed since the last call.
  uint64_t take_removed_bytes() { return removed_bytes_.exchange(0); }

  // These read the disk.

  struct Due {
    std::vector<ExpiredKey> keys;
    WallTime first;  ///< No key of the state expires earlier; 0: none expires.
  };
  /// See KvReader::expired(). May stop early if there is a large backlog; `first` then says so.
  Result<Due> find_due(const StatePosition& state, WallTime now, size_t keys_max);
  /// Samples the doubted tablets, and removes outdated rows where they are frequent. So it reads
  /// only a small multiple of what it removes. Does a limited amount of work, and returns true if
  /// more is left. One call at a time.
  bool scrub(const std::atomic<bool>& cancelled);

 private:
  struct Tablet {
    explicit Tablet(TimeSpanBudget& budget) : times(budget) {}
    Mutex reading;      ///< Held during a scan or a search.
    TabletTimes times;  ///< Protected by the index's `mutex_`.
  };
  using Rows = std::vector<std::string>;  ///< Keys of the database.
  struct Search;
  struct Scrub;

  std::shared_ptr<Tablet> tablet(TabletId id) MR_REQUIRES(mutex_);
  Status add_due(const StatePosition& extent, uint64_t now, size_t keys_max, Due& due);
  Status scan(TabletId id, TabletTimes& times, uint64_t now);
  Result<uint64_t> search(const Search& search, size_t rows_max, Rows& rows);
  Status scrub_tablet(TabletId id, Scrub& scrub);
  Status scrub_from(rocksdb::Iterator& it, Scrub& scrub);
  Result<bool> is_outdated(const std::string& row);
  /// Returns how many of them were outdated.
  Result<size_t> remove_outdated(const Rows& rows);

  static constexpr size_t kTimeSpansMax = 500'000;  ///< About 16 MiB.

  rocksdb::DB& db_;
  TimeSpanBudget budget_{kTimeSpansMax};
  std::atomic<uint64_t> removed_bytes_ = 0;
  /// A key can be written again with the time that it had before. Its row must then not be removed
  /// by a thread that has found it outdated a moment earlier. So commits take their rows out of
  /// `suspects_`, and none is in progress while the remaining ones are deleted.
  WriteGate write_gate_;
  Mutex removing_;  ///< Held by the one who uses `suspects_`.

  Mutex mutex_;
  absl::flat_hash_map<TabletId, std::shared_ptr<Tablet>> tablets_ MR_GUARDED_BY(mutex_);
  absl::flat_hash_set<std::string> suspects_ MR_GUARDED_BY(mutex_);
  /// With the row at which an interrupted scrub goes on.
  absl::btree_map<TabletId, std::string> doubted_ MR_GUARDED_BY(mutex_);
  TabletId scrubbed_last_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::kv
