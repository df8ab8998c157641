#pragma once
// The state of one group in the memory engine; only memory_*.cc include this.

#include <array>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "kv/applier.h"
#include "kv/expiry_schedule.h"
#include "kv/kv_engine.h"
#include "kv/memory/cow_map.h"
#include "kv/record.h"
#include "kv/snapshot_format.h"
#include "kv/store.h"
#include "kv/transaction_reads.h"
#include "kv/txn/txn_table.h"

namespace multiraft::kv {

/// One map for each Space. That of Space::kExpiry has no outdated rows.
class RowMaps {
 public:
  CowMap& of(Space space) { return maps_[static_cast<size_t>(space)]; }
  const CowMap& of(Space space) const { return maps_[static_cast<size_t>(space)]; }
  /// The contents of the row; empty if there is none.
  std::string_view find(Space space, std::string_view key) const {
    const CowMap::Entry* entry = of(space).find(key);
    return entry == nullptr ? std::string_view() : entry->value.view();
  }
  /// See WalkSpan.
  Status walk(std::string_view start, std::string_view end, VisitRow visit) const;
  void put(Space space, std::string_view key, std::string_view head, std::string_view value);
  /// Removes the expiry row of the key's current value, if it has one.
  void drop_expiry(std::string_view key);
  /// Returns a copy that never changes.
  RowMaps freeze();
  /// Removes and returns the rows about this key and later ones.
  RowMaps split_off(std::string_view key);
  /// Adds rows that are about later keys.
  void append(const RowMaps& frozen);
  TxnRows transactions() const;

 private:
  std::array<CowMap, static_cast<size_t>(Space::kHistory) + 1> maps_;
};

/// A change with the data that its views point to.
struct OwnedChange {
  Revision revision;
  SharedBytes key;
  SharedBytes stored;  ///< Empty if the key was removed.
};

/// Shared by a state machine, its readers and its snapshot writers.
///
/// The mutex is only contended by reads and restores on other threads.
class MemoryState final : public KvReader {
 public:
  MemoryState(GroupId the_group, ExpirySchedule& the_schedule, TxnTables* tables)
      : group(the_group), schedule(the_schedule), locks(std::make_shared<TxnTable>(group, tables)) {
    position.descriptor = RangeDescriptor::initial(group);
  }

  RangeDescriptor descriptor() const override {
    const MutexLock lock(mutex);
    return position.descriptor;
  }
  Result<std::optional<KvValue>> get(std::string_view key, ReadTier) const override;
  Result<std::optional<KvValue>> get_between_adds(std::string_view key, ReadTier) const override;
  Result<std::optional<KvValue>> find_value(std::string_view key) const MR_REQUIRES(mutex);
  Result<ScanPage> scan(const ScanRequest& request) const override;
  Result<std::optional<KvValue>> get_at(uint64_t snapshot, std::string_view key,
                                        ReadTier tier) const override;
  Result<ScanPage> scan_snapshot(const ScanRequest& request) const;
  Result<ChangesPage> changes(const ChangesRequest& request) const override;
  Result<HistoryPage> inspect_history(std::string_view from) const override;
  Result<uint64_t> history_bytes() const override;
  Result<Outcome> read(const Transaction& transaction, ReadTier) const override;
  Result<PartRows> read_part(std::span<const Selector> selectors, size_t bytes_max,
                             ReadTier) const override;
  Result<std::vector<ExpiredKey>> expired(WallTime now, size_t keys_max) const override;
  Result<uint64_t> approximate_bytes() const override;
  Result<Footprint> footprint() const override;
  Result<OldestRequest> oldest_request() const override;
  Result<std::optional<std::string>> split_key() const override;
  TxnTable* transactions() const override { return locks.get(); }
  Result<std::unique_ptr<StoreRows>> store_rows(ReadTier tier) const override;
  Revision revision() const MR_REQUIRES(mutex) { return position.revision(); }

  const GroupId group;
  ExpirySchedule& schedule;  ///< Belongs to the engine.
  const std::shared_ptr<TxnTable> locks;
  mutable Mutex mutex;
  mutable RowMaps rows MR_GUARDED_BY(mutex);  ///< Readers freeze them.
  Position position MR_GUARDED_BY(mutex);
  bool closed MR_GUARDED_BY(mutex) = false;
  uint64_t restores MR_GUARDED_BY(mutex) = 0;

  /// For watchers: changes applied but not committed. Used on the worker's thread.
  bool watched = false;
  Revision changed_after;
  std::vector<OwnedChange> unreported;
  /// Of commands that are applied but not committed.
  std::vector<std::unique_ptr<StoreEffect>> store_effects MR_GUARDED_BY(mutex);
};

/// The map must not change while they are used.
std::unique_ptr<StoreRows> rows_of_store(const CowMap& map);
std::unique_ptr<RecordCursor> make_memory_cursor(RowMaps frozen);

}  // namespace multiraft::kv
