#pragma once
// The rows of a group in the database, combined with what a worker has applied but not committed.

#include <string>
#include <string_view>
#include <vector>

#include "kv/applier.h"
#include "kv/rocks/rocks_engine.h"

namespace multiraft::kv {

class RocksIdempotency;

/// Used for one apply(). `prefetched` contains rows of Space::kData that were read in advance; a
/// row is removed from it when it is written. `layout` says where rows are; take_rows() adds the
/// extents of `neighbour` to it.
class RocksRows final : public RowStore {
 public:
  RocksRows(RocksState& state, RocksBatch& batch, RocksState::Rows& prefetched,
            StatePosition& layout, const std::optional<StatePosition>& neighbour,
            RocksIdempotency& idempotency);

  Result<std::string_view> find(Space space, std::string_view key) override;
  Status walk(std::string_view start, std::string_view end, VisitRow visit) override;
  void put(Space space, std::string_view key, const ValueHead& head,
           std::string_view value) override;
  void erase(Space space, std::string_view key, Revision at) override;
  bool save_at_commit(std::string_view key, std::string_view saved_row,
                      size_t stored_bytes) override;
  void report_at(Revision at) override { batch_.rows.report_at(at); }
  TxnTable* transactions() override { return state_.locks.get(); }
  void count_erased(size_t value_bytes) override { batch_.deleted_bytes += value_bytes; }
  Status erase_range(std::string_view start, std::string_view end, Revision at) override;
  void forget_changes(Revision) override { untold_ = true; }
  Result<RangeDescriptor> take_rows(const MergeStep& step) override;
  void note(const StateReport& report) override;
  Result<IdempotencyIndex*> idempotency_index() override;
  std::unique_ptr<StoreRows> store_rows() override;
  void report(std::unique_ptr<StoreEffect> effect) override;

  /// Spans whose keys were read in advance, in the state before this apply().
  void set_listed(std::vector<ListedSpan> spans) { listed_ = std::move(spans); }
  /// The earliest new expiry time; 0: none.
  WallTime expires_first() const { return expires_first_; }
  /// Returns true if not all changes can be reported to watchers.
  bool is_untold() const { return untold_; }

 private:
  TabletPrefix prefix_of(Space space, std::string_view key) const {
    return {layout_.further.empty() ? layout_.tablet : tablet_of_row(layout_, space, key), space};
  }
  /// Keys that exist in the span, with pending effects. Stops when it exceeds one of the limits.
  Result<ListedSpan> keys_in(const DbSpan& span, size_t keys_max, size_t key_bytes_max);
  /// Returns false if `visit` has ended the walk.
  Result<bool> walk_span(const DbSpan& span, VisitRow visit);
  /// Subtracts the size of the keys that it reports to watchers from `key_bytes_left`.
  Status erase_span(const DbSpan& span, Revision at, size_t& key_bytes_left);

  RocksState& state_;
  RocksBatch& batch_;
  RocksState::Rows& prefetched_;
  StatePosition& layout_;
  const std::optional<StatePosition>& neighbour_;
  RocksIdempotency& idempotency_;
  std::vector<ListedSpan> listed_;
  rocksdb::PinnableSlice found_;
  WallTime expires_first_;
  bool untold_ = false;
};

/// The committed contents of a key's row; empty if there is none.
Result<std::string_view> find_committed(const RocksState& state, std::string_view prefix,
                                        std::string_view key, const rocksdb::ReadOptions& options,
                                        rocksdb::PinnableSlice& found);

/// Passes the committed contents of many rows to `take`, by their keys in the database; empty if
/// there is none. Leaves out those that cannot be read. Reads the disk, and stops when it has read
/// `bytes_max`.
void read_rows(const RocksState& state, std::vector<std::string> keys, size_t bytes_max,
               const std::function<void(std::string_view key, std::string_view stored)>& take);

/// Lists the first keys of [start, end) for each extent, so that the worker that deletes them need
/// not step over deleted ones. Nothing if the committed state is not at this index, or on an error.
/// `is_next`: no other command is applied before the deletion.
std::vector<ListedSpan> list_keys(const RocksState& state, LogIndex at, bool is_next,
                                  std::string_view start, std::string_view end);

/// Visits all committed rows of a space.
Status for_each_row(const RocksState& state, Space space,
                    const std::function<Status(const Record&)>& take);

}  // namespace multiraft::kv
