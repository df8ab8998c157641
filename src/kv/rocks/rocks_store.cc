// The rows of a store: committed ones for readers, and with a worker's batch for apply(). A command
// with many changes spills them to files, which are ingested together with its position.

#include "kv/rocks/rocks_store.h"

#include <absl/cleanup/cleanup.h>
#include <rocksdb/iterator.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/progress.h"
#include "kv/read_allowance.h"
#include "kv/rocks/rocks_get.h"
#include "kv/rocks/rocks_rows.h"
#include "kv/rocks/sorted_runs.h"
#include "kv/rocks/staged_tables.h"
#include "kv/store.h"

namespace multiraft::kv {
namespace {

/// The files of a command overlap with recent writes, so they all enter level 0, where too many
/// files stop the writes of the whole node. With this size, the largest command has about eight.
constexpr uint64_t kIngestedFileBytes = 64 * limits::kMiB;

Result<std::string_view> value_in(std::string_view stored, GroupId group) {
  if (stored.empty()) return stored;
  const std::optional<StoredValue> decoded = decode_stored(stored);
  if (!decoded) return damaged_value(group);
  return decoded->value;
}

/// A store is never split or merged, so it has all of one tablet.
class CommittedStoreRows final : public StoreRows {
 public:
  CommittedStoreRows(const RocksState& state, ReadTier tier)
      : state_(state), view_(state), tier_(tier), allowance_(tier) {}

  Status open() {
    MR_RETURN_IF_ERROR(view_.open(tier_));
    if (view_.at().position.descriptor.kind == RangeDescriptor::Kind::kStore) {
      open(view_.at().tablet);
    }
    return Status::ok();
  }
  void open(TabletId tablet) { prefix_.emplace(tablet, Space::kData); }
  const StatePosition& position() const { return view_.at(); }
  size_t buffer_bytes_max() const override { return state_.engine.options().store_buffer_bytes; }

  Result<std::string_view> find(std::string_view key) override {
    if (!prefix_ || !valid_key(key)) return std::string_view();
    const rocksdb::Status read = get_row(state_.engine.db(), view_.options(tier_),
                                         DataKey(prefix_->view(), key).slice(), found_);
    if (!allowance_.take(found_.size())) return allowance_.status();
    if (read.IsNotFound()) return std::string_view();
    MR_RETURN_IF_ERROR(read_status(read, state_.group));
    return value_in(to_view(found_), state_.group);
  }

  Status scan(std::string_view start, std::string_view end, Visit visit) override {
    if (!prefix_ || start >= end) return Status::ok();
    DbSpan span{prefix_->with(start), prefix_->with(end)};
    const rocksdb::Slice upper_bound = to_slice(span.end);
    rocksdb::ReadOptions options = view_.options(tier_);
    options.iterate_upper_bound = &upper_bound;
    if (tier_ == ReadTier::kCached)
      options.max_skippable_internal_keys = ReadAllowance::kSkippedRowsMax;
    const std::unique_ptr<rocksdb::Iterator> it(state_.engine.db().NewIterator(options));
    StepCount steps;
    uint64_t found = 0;
    for (it->Seek(to_slice(span.begin)); it->Valid(); it->Next()) {
      ++found;
      if (!allowance_.take(it->value().size(), steps.take_new_rows())) return allowance_.status();
      const std::optional<StoredValue> stored = decode_stored(to_view(it->value()));
      if (!stored) return damaged_value(state_.group);
      if (!visit(to_view(it->key()).substr(kTabletPrefixBytes), stored->value)) break;
    }
    if (it->status().ok() && steps.is_high(found)) {
      state_.engine.garbage().stepped_over(
          {span.begin, it->Valid() ? it->key().ToString() : span.end}, steps.rows());
    }
    return read_status(it->status(), state_.group);
  }

 private:
  const RocksState& state_;
  RocksView view_;
  const ReadTier tier_;
  ReadAllowance allowance_;
  std::optional<TabletPrefix> prefix_;  ///< Not set if the group is no store.
  rocksdb::PinnableSlice found_;
};

class SpillingStoreRows final : public SpillingRows {
 public:
  explicit SpillingStoreRows(RocksState& state)
      : state_(state), committed_(state, ReadTier::kAny) {}

  Status open() { return committed_.open(); }

  Result<std::string_view> find(std::string_view key) override {
    if (!runs_) return committed_.find(key);
    const Result<std::optional<std::string_view>> changed = runs_->find(key);
    if (!changed) return changed.status();
    if (*changed) return **changed;
    return committed_.find(key);
  }

  Status scan(std::string_view start, std::string_view end, Visit visit) override {
    if (!runs_) return committed_.scan(start, end, visit);
    SortedRuns::Cursor change = runs_->walk(start, end);
    bool continues = true;
    const auto visit_changes_before = [&](std::string_view key) {
      for (; continues && change.valid() && change.key() < key; change.next()) {
        if (!change.row().empty()) continues = visit(change.key(), change.row());
      }
      continues = continues && change.status().is_ok();
    };
    MR_RETURN_IF_ERROR(committed_.scan(start, end, [&](std::string_view key, std::string_view row) {
      visit_changes_before(key);
      if (continues && !(change.valid() && change.key() == key)) continues = visit(key, row);
      return continues;
    }));
    visit_changes_before(end);
    return change.status();
  }

  size_t buffer_bytes_max() const override { return buffer_bytes_max_; }
  bool has_spilled() const override { return runs_.has_value(); }
  /// This is a sixteenth of the memory by default, because the changes are copied twice.
  void enlarge_buffer() override {
    buffer_bytes_max_ =
        std::max(buffer_bytes_max_, state_.engine.options().block_cache_bytes * 3 / 8);
  }

  Status spill(const RowChanges& changes) override {
    if (state_.closed) return closed_status();
    // A command that writes files counts as long, however little it has read.
    if (!admission::Meter::count(LongCommands::kCostMin)) {
      return {StatusCode::kUnavailable, "other stores are running long commands"};
    }
    if (!runs_) runs_.emplace(state_.engine);
    return runs_->add(changes);
  }

  Status install(const Command& entry) override {
    StatePosition position = committed_.position();
    MR_ASSERT(entry.index.value == position.position.index.value + 1);
    position.position.index = entry.index;
    position.position.term = entry.term;
    StagedTables tables(state_.engine, kIngestedFileBytes);
    const Result<uint64_t> tombstone_bytes = write_tables(position, tables);
    if (!tombstone_bytes) return tombstone_bytes.status();
    runs_.reset();
    Level0Room& room = state_.engine.level0_room();
    const size_t files = tables.file_count() + 2;  // With the position and the memtable.
    room.reserve(
        files, [this] { return level0_files(state_.engine.db()); },
        [this]() -> bool { return state_.closed; });
    const absl::Cleanup release_room = [&] { room.release(files); };

    // As for a snapshot, the group can be neither removed nor opened again meanwhile.
    const MutexLock install(state_.install_mutex);
    state_.installing = true;
    const absl::Cleanup lower_flag = [this] { state_.installing = false; };
    if (state_.closed) return closed_status();
    // The files are durable at once, so the effects of all earlier commands must be flushed first.
    // The state's applied and durable indexes stay behind until apply() has reported the command.
    //
    // `committed_` still holds a snapshot of the database, and that matters: without any, RocksDB
    // gives sequence number 0 to a file that overlaps nothing, and a reader that begins during the
    // ingestion would see that file but not the others.
    MR_RETURN_IF_ERROR(
        tables.install(state_.position_key, encode_position(position), {}, state_.has_unflushed()));
    state_.engine.garbage().deleted(*tombstone_bytes);
    return Status::ok();
  }

 private:
  /// Writes the rows as apply() would. Returns the size of the tombstones among them.
  Result<uint64_t> write_tables(const StatePosition& position, StagedTables& tables) const {
    const TabletPrefix prefix(position.tablet, Space::kData);
    const ValueHead head(position.position.revision());
    // The index of a file is built in memory and grows with its keys, however well the file is
    // compressed. So the keys are limited too.
    uint64_t key_bytes = 0;
    uint64_t tombstone_bytes = 0;
    std::string key;
    std::string stored;
    SortedRuns::Cursor change = runs_->walk();
    for (; change.valid(); change.next()) {
      Progress::note();
      if (state_.closed) return closed_status();
      key.assign(prefix.view()).append(change.key());
      if (change.row().empty()) {
        tombstone_bytes += change.key().size() + kTombstoneBytes;
        MR_RETURN_IF_ERROR(tables.erase(key));
      } else {
        MR_RETURN_IF_ERROR(tables.add(key, stored.assign(head.view()).append(change.row())));
      }
      key_bytes += key.size();
      if (key_bytes < kIngestedFileBytes) continue;
      key_bytes = 0;
      MR_RETURN_IF_ERROR(tables.end_file());
    }
    MR_RETURN_IF_ERROR(change.status());
    return tombstone_bytes;
  }

  RocksState& state_;
  CommittedStoreRows committed_;
  size_t buffer_bytes_max_ = committed_.buffer_bytes_max();
  std::optional<SortedRuns> runs_;
};

/// For commands that prefetch() could not run. All of their changes stay in memory.
class AppliedStoreRows final : public StoreRows {
 public:
  AppliedStoreRows(const RocksState& state, PendingRows& pending, TabletId tablet)
      : state_(state),
        pending_(pending),
        prefix_(tablet, Space::kData),
        committed_(state, ReadTier::kAny) {
    committed_.open(tablet);
  }

  Result<std::string_view> find(std::string_view key) override {
    const std::optional<std::string_view> stored = pending_.find(prefix_.view(), key);
    return stored ? value_in(*stored, state_.group) : committed_.find(key);
  }

  Status scan(std::string_view start, std::string_view end, Visit visit) override {
    RowChanges changes;
    for (size_t i = state_.first_pending_row; i < pending_.size(); ++i) {
      std::string_view key = pending_.row(i).key;
      if (!key.starts_with(prefix_.view())) continue;
      key.remove_prefix(kTabletPrefixBytes);
      if (key < start || key >= end) continue;
      const Result<std::string_view> row = find(key);
      if (!row) return row.status();
      changes[std::string(key)] = *row;
    }
    return ChangedRows(committed_, changes)
        .scan(start, end, [&](std::string_view key, std::string_view row) {
          // The batch may have deleted a range, without listing its keys.
          return pending_.find(prefix_.view(), key) == "" || visit(key, row);
        });
  }

 private:
  const RocksState& state_;
  PendingRows& pending_;
  const TabletPrefix prefix_;
  CommittedStoreRows committed_;
};

}  // namespace

Result<std::unique_ptr<StoreRows>> RocksState::store_rows(ReadTier tier) const {
  auto rows = std::make_unique<CommittedStoreRows>(*this, tier);
  MR_RETURN_IF_ERROR(rows->open());
  return std::unique_ptr<StoreRows>(std::move(rows));
}

StoreRunner::Spilling spilling_of(const std::shared_ptr<RocksState>& state) {
  const MutexLock lock(state->mutex);
  return {state->applied.position.index,
          [state]() -> Result<std::unique_ptr<SpillingRows>> {
            auto rows = std::make_unique<SpillingStoreRows>(*state);
            MR_RETURN_IF_ERROR(rows->open());
            return std::unique_ptr<SpillingRows>(std::move(rows));
          },
          rocks_now_ns};
}

std::unique_ptr<StoreRows> RocksRows::store_rows() {
  return std::make_unique<AppliedStoreRows>(state_, batch_.rows, layout_.tablet);
}

void RocksRows::report(std::unique_ptr<StoreEffect> effect) {
  batch_.has_store_effects = true;
  state_.store_effects.push_back(std::move(effect));
}

}  // namespace multiraft::kv
