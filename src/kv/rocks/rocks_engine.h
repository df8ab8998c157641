#pragma once
// The parts of the RocksDB engine; only rocks_*.cc include this.

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>
#include <absl/hash/hash.h>
#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/write_batch.h>

#include <array>
#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "kv/applier.h"
#include "kv/durability.h"
#include "kv/expiry_schedule.h"
#include "kv/kv_engine.h"
#include "kv/record.h"
#include "kv/rocks/compaction_room.h"
#include "kv/rocks/deferred_copies.h"
#include "kv/rocks/expiry_index.h"
#include "kv/rocks/garbage_collector.h"
#include "kv/rocks/idempotency_budget.h"
#include "kv/rocks/idempotency_rows.h"
#include "kv/rocks/index_write_gate.h"
#include "kv/rocks/level0_compactor.h"
#include "kv/rocks/level0_room.h"
#include "kv/rocks/passing_errors.h"
#include "kv/rocks/pending_rows.h"
#include "kv/rocks/recovery_fence.h"
#include "kv/rocks/rocks_extent.h"
#include "kv/rocks/rocks_keys.h"
#include "kv/rocks/rocks_listener.h"
#include "kv/rocks/rocks_witnesses.h"
#include "kv/store.h"
#include "kv/txn/txn_table.h"

namespace multiraft::kv {

class RocksEngine;
struct FetchedIndex;

/// For every write: the Raft log takes the place of RocksDB's own.
rocksdb::WriteOptions unlogged(bool no_slowdown);
/// 0 if it is not known.
uint64_t property_of(rocksdb::DB& db, const std::string& name);
/// Without the environment and the manager for table files, which the engine adds.
rocksdb::Options make_rocks_options(const RocksOptions& options,
                                    std::shared_ptr<rocksdb::EventListener> listener);

/// The first committed keys of a span that is to be deleted.
struct ListedSpan {
  DbSpan span;
  std::vector<std::string> keys{};
  uint64_t bytes = 0;     ///< Of their rows.
  bool complete = false;  ///< There are no more.
  uint64_t steps = 0;     ///< The rows that were visited to find them, including deleted ones.
  std::vector<size_t> sizes{};  ///< Of each row, if the keys were listed for a count.
};

/// Shared by a state machine, its readers and its snapshot writers.
class RocksState final : public KvReader {
 public:
  RocksState(RocksEngine& engine, GroupId group, const StatePosition& position,
             Durability durability);

  RangeDescriptor descriptor() const override { return *committed_descriptor(); }
  Result<std::optional<KvValue>> get(std::string_view key, ReadTier tier) const override;
  Result<std::optional<KvValue>> get_between_adds(std::string_view key,
                                                  ReadTier tier) const override;
  Result<ScanPage> scan(const ScanRequest& request) const override;
  Result<std::optional<KvValue>> get_at(uint64_t snapshot, std::string_view key,
                                        ReadTier tier) const override;
  Result<ScanPage> scan_snapshot(const ScanRequest& request) const;
  Result<ChangesPage> changes(const ChangesRequest& request) const override;
  Result<HistoryPage> inspect_history(std::string_view from) const override;
  Result<uint64_t> history_bytes() const override;
  Revision saved_through() const override;
  Result<Outcome> read(const Transaction& transaction, ReadTier tier) const override;
  Result<PartRows> read_part(std::span<const Selector> selectors, size_t bytes_max,
                             ReadTier tier) const override;
  Result<std::vector<ExpiredKey>> expired(WallTime now, size_t keys_max) const override;
  Result<uint64_t> approximate_bytes() const override;
  Result<Footprint> footprint() const override;
  Result<OldestRequest> oldest_request() const override;
  Result<std::optional<std::string>> split_key() const override;
  size_t extents() const override { return extent_count; }
  TxnTable* transactions() const override { return locks.get(); }
  Result<std::unique_ptr<StoreRows>> store_rows(ReadTier tier) const override;

  /// True if some writes of the group are not durable yet.
  bool has_unflushed();
  /// The size of the rows that were put and are not in table files yet.
  PutBytes unflushed_bytes() const;
  /// The group has committed up to this position.
  void set_applied(const StatePosition& position) MR_REQUIRES(mutex);
  /// The descriptor in `applied` has changed. Readers get the new one with the commit, between
  /// begin_reshape() and end_reshape(). Both do nothing if there is no change. Worker's thread.
  void begin_reshape();
  void end_reshape(bool committed);
  /// The descriptor that readers see.
  std::shared_ptr<const RangeDescriptor> committed_descriptor() const {
    const MutexLock lock(mutex);
    return committed_;
  }
  /// The encoded position for the commit of a pending batch. It needs no lock on the worker's
  /// thread: only an installation writes it from another, and none begins while effects are
  /// pending.
  const std::string& pending_position() const ABSL_NO_THREAD_SAFETY_ANALYSIS {
    return stored_position;
  }
  /// kConflict if the range does not own the key.
  Status check_owner(std::string_view key) const;

  RocksEngine& engine;
  const GroupId group;
  const std::string position_key;
  const std::shared_ptr<TxnTable> locks;

  /// Held during an installation. Closing the state machine does not wait for it, since a worker
  /// never waits for the disk, but destroying does. Opening it again is refused meanwhile, so that
  /// nothing is installed for a group that no longer exists.
  Mutex install_mutex;
  std::atomic<bool> closed = false;
  std::atomic<bool> installing = false;
  /// Counts the builds and spills of the index of idempotency keys. Only the latest one may write
  /// or be used, because the host may stop waiting for one.
  std::atomic<uint64_t> index_builds = 0;

  /// Odd while an installation moves the rows to another tablet, or a commit changes the owned
  /// keys. Then only the database itself knows where the state is (RocksView).
  std::atomic<uint64_t> moves = 0;
  /// So many of the next scans are refused with ReadTier::kCached, because an earlier one was slow.
  mutable std::atomic<int> scans_for_the_pool = 0;
  /// The largest row that prefetch() has last read from the disk, as a guess for the next ones.
  std::atomic<size_t> cold_row_bytes = 0;
  std::atomic<TabletId> tablet;  ///< Of the first extent.
  std::atomic<size_t> extent_count = 1;
  /// The group is a range or a store, so it does not own all keys.
  std::atomic<bool> bounded = false;

  /// Protects the next fields against restores on other threads; otherwise the worker never waits.
  mutable Mutex mutex;
  StatePosition applied MR_GUARDED_BY(mutex);        ///< Including buffered effects.
  std::string stored_position MR_GUARDED_BY(mutex);  ///< The same, encoded.
  Durability durability MR_GUARDED_BY(mutex);
  bool pending MR_GUARDED_BY(mutex) = false;  ///< A batch of the worker's thread has effects.
  std::shared_ptr<const RangeDescriptor> committed_ MR_GUARDED_BY(mutex);

  /// Rows of Space::kData that were read in advance for commands. Valid while the state is at this
  /// index; applied commands remove the keys that they change.
  struct Hash {
    using is_transparent = void;
    size_t operator()(std::string_view v) const { return absl::HashOf(v); }
  };
  /// Key -> contents of its row; empty if there is none.
  using Rows = absl::flat_hash_map<std::string, std::string, Hash, std::equal_to<>>;
  struct Prefetched {
    LogIndex at;
    Rows rows;
    std::shared_ptr<FetchedIndex> index;
    std::vector<ListedSpan> spans{};  ///< Only for the next apply().
    /// For the next prefetch(), if the last one has left the number of commands open: so many are
    /// ready, or 0 if their rows were too large.
    std::optional<size_t> ready_commands{};
  };
  Prefetched prefetched MR_GUARDED_BY(mutex);

  // About effects that are not committed. Worker's thread.
  bool reshaped = false;  ///< The descriptor has changed.
  bool watched = false;
  size_t first_pending_row = 0;
  PutBytes pending_bytes;
  WallTime expires_first;      ///< Earliest new expiry time; 0: none.
  LogIndex checkpoint;         ///< Set if the last entry is a checkpoint.
  uint64_t expiry_doubts = 0;  ///< Puts that may have outdated a row of the expiry index.
  std::vector<std::unique_ptr<StoreEffect>> store_effects;
};

/// A consistent view of one group's state. Used by one thread; must not outlive the engine.
class RocksView {
 public:
  explicit RocksView(const RocksState& state);
  ~RocksView();
  RocksView(const RocksView&) = delete;
  RocksView& operator=(const RocksView&) = delete;

  /// Finds the current state. Must be called first. kUnavailable as for reads.
  Status open(ReadTier tier);
  /// The position of the view.
  const StatePosition& at() const { return at_; }
  rocksdb::ReadOptions options(ReadTier tier) const;
  /// Passes the database's snapshot to the caller, who must release it.
  const rocksdb::Snapshot* take() { return std::exchange(snapshot_, nullptr); }

 private:
  const RocksState& state_;
  const rocksdb::Snapshot* snapshot_;
  StatePosition at_;
};

/// Builds a key of the database without allocating memory.
class DataKey {
 public:
  /// `key` is the row's key.
  DataKey(std::string_view prefix, std::string_view key);
  rocksdb::Slice slice() const { return {bytes_.data(), size_}; }

 private:
  std::array<char, kTabletPrefixBytes + kRowKeyBytesMax> bytes_;
  size_t size_;
};

rocksdb::ReadOptions read_options(ReadTier tier);
/// The status of a read of this group. kUnavailable if a kCached read would need the disk.
Status read_status(const rocksdb::Status& status, GroupId group);
Status damaged_value(GroupId group);

/// After so many RocksState::expiry_doubts the index is sampled.
inline constexpr uint64_t kExpiryDoubtsMax = 1'024;

/// What one worker's thread has applied but not committed.
struct RocksBatch {
  PendingRows rows;
  DeferredCopies copies;
  std::vector<std::shared_ptr<RocksState>> dirty;
  /// Rows of watched groups, in log order.
  struct Segment {
    std::shared_ptr<RocksState> state;
    size_t begin;
    size_t end;
    Revision after;
    Revision through;
  };
  std::vector<Segment> watched;
  uint64_t deleted_bytes = 0;  ///< Of the rows that it deletes, and of their tombstones.
  bool has_expiry_rows = false;
  bool has_store_effects = false;
  /// A read failed during apply(), so the batch is incomplete and must never be written.
  Status failure;
};

class RocksEngine final : public KvEngine {
 public:
  explicit RocksEngine(const RocksOptions& options);
  ~RocksEngine() override;
  /// Opens the database. Must succeed before anything else is called.
  Status start();

  Result<std::unique_ptr<KvStateMachine>> open_kv(GroupId group) override;
  Status destroy(std::span<const GroupId> groups) override;
  Result<std::vector<GroupId>> groups() override;
  Result<std::vector<Birth>> births() override;
  void forget_birth(GroupId group) override;
  Status commit(uint32_t worker) override;
  void request_flush() override;
  Status keeps_up() const override;
  std::optional<uint64_t> measure_write_limit(int64_t now_ns) override {
    return listener_->measure_write_limit(now_ns, options_.write_buffers_max);
  }
  void reclaim(bool urgent, std::atomic<bool>& cancelled) override;
  Status flush() override;
  KvEngineStats stats() const override;
  std::vector<GroupId> groups_with_expired(WallTime now) const override {
    return schedule_.due(now);
  }
  WallTime next_expiry(WallTime after) const override { return schedule_.next(after); }

  rocksdb::DB& db() { return *db_; }
  const rocksdb::Options& rocks_options() const { return rocks_options_; }
  const RocksOptions& options() const { return options_; }
  FlushTracker& tracker() { return listener_->tracker(); }
  Status can_flush() const { return listener_->can_flush(); }
  ExpiryIndex& expiry() { return *expiry_; }
  GarbageCollector& garbage() { return *garbage_; }
  Level0Compactor& level0_compactor() { return *level0_compactor_; }
  Level0Room& level0_room() { return level0_room_; }
  /// The batch of the calling worker, or of another thread.
  RocksBatch& batch_of_caller();
  /// Writes the group's pending effects, waiting for a write stall to end. kUnavailable if they
  /// belong to another thread, which must call commit() first.
  Status settle(RocksState& state);
  /// `key` is that of the position. The result has no tablet if the database has no position.
  Result<StatePosition> read_position(const std::string& key, const rocksdb::ReadOptions& options);
  /// The right range of the step, if it is open and frozen. Never blocks.
  std::optional<StatePosition> frozen_range(const MergeStep& step);
  /// A new, empty tablet.
  TabletId new_tablet() { return TabletId(next_tablet_.fetch_add(1, std::memory_order_relaxed)); }
  const KvListeners& listeners() const { return options_.listeners; }
  IdempotencyBudget& idempotency_budget() { return idempotency_budget_; }
  IdempotencyMemory idempotency_memory() const override { return idempotency_budget_.memory(); }
  void allow_formats_of(uint32_t cluster_version) override;
  bool allows_inline_responses() const { return allows_inline_responses_; }
  IndexWriteGate& index_writes() { return index_writes_; }
  ExpirySchedule& schedule() { return schedule_; }
  SharedTablets& shared_tablets() { return shared_tablets_; }
  TableBorders::Keys table_borders() { return table_borders_.current(*db_); }
  /// A name for a new file that is not part of the database yet.
  std::string staging_path();
  /// For writing such a file.
  rocksdb::EnvOptions staging_options() const;
  /// Adds table files to the database, all or none. They replace existing rows.
  Status ingest(const std::vector<std::string>& paths);
  void remove_files(const std::vector<std::string>& paths);
  /// The state machine no longer exists. Never blocks.
  void closed(const std::shared_ptr<RocksState>& state);

 private:
  /// The group's entry in `closed_groups_`; null if it has none.
  std::shared_ptr<RocksState> closed_state(GroupId group);
  Result<bool> has_state(GroupId group);
  Status find_tablets();
  void committed(RocksBatch& batch);
  void take_checkpoint(const RocksState& state) MR_REQUIRES(state.mutex);
  void tell_watchers(const RocksBatch& batch);
  void tell_stores(const RocksBatch& batch);
  /// kOverloaded if a worker's batch has effects of one of the groups; kConflict if one is open.
  /// Waits for installations. `present` gets the groups that have a state.
  Status prepare_destroy(std::span<const GroupId> groups, std::vector<GroupId>& present);
  Status write(RocksBatch& batch, bool no_slowdown);

  const RocksOptions options_;
  const std::shared_ptr<RocksListener> listener_;
  const std::unique_ptr<rocksdb::Env> own_env_;  ///< Null if the options name an environment.
  const std::unique_ptr<rocksdb::Env> env_;
  rocksdb::Options rocks_options_;
  std::shared_ptr<CompactionRoom> room_;
  const std::shared_ptr<RecoveryFence> recovery_fence_;
  const std::shared_ptr<Level0Compactor> level0_compactor_;
  std::unique_ptr<rocksdb::DB> db_;
  std::optional<ExpiryIndex> expiry_;
  std::optional<GarbageCollector> garbage_;
  std::atomic<uint64_t> next_tablet_{1};
  SharedTablets shared_tablets_;
  ExpirySchedule schedule_;
  IdempotencyBudget idempotency_budget_{
      options_.idempotency_bytes.value_or(options_.block_cache_bytes / 8)};
  std::atomic<bool> allows_inline_responses_ = false;
  IndexWriteGate index_writes_;
  TableBorders table_borders_;
  std::atomic<uint64_t> staged_files_{0};
  Level0Room level0_room_{rocks_options_.level0_file_num_compaction_trigger};
  std::atomic<uint64_t> batches_refused_{0};

  Mutex mutex_;
  absl::flat_hash_map<GroupId, std::shared_ptr<RocksState>> open_groups_ MR_GUARDED_BY(mutex_);
  /// Closed before their last effects were durable, or even written.
  absl::flat_hash_map<GroupId, std::shared_ptr<RocksState>> closed_groups_ MR_GUARDED_BY(mutex_);
  /// Their tombstones (deletion marks) are written but perhaps not durable.
  absl::flat_hash_set<GroupId> erasing_ MR_GUARDED_BY(mutex_);
  /// Doubles, so that closing many groups is not quadratic.
  size_t closed_groups_swept_at_ MR_GUARDED_BY(mutex_) = 1;
  absl::flat_hash_map<const void*, std::unique_ptr<RocksBatch>> batches_ MR_GUARDED_BY(mutex_);
};

/// A cursor over the rows of a group at `snapshot`, which it releases. Without Space::kExpiry; see
/// expiry_cursor.h.
std::unique_ptr<RecordCursor> make_rocks_cursor(RocksEngine& engine, GroupId group,
                                                const StatePosition& state,
                                                const rocksdb::Snapshot* snapshot);
std::unique_ptr<SnapshotWriter> make_rocks_writer(std::shared_ptr<RocksState> state, LogIndex index,
                                                  Term term);
/// `index` is the result of read_index_head().
std::unique_ptr<KvStateMachine> make_rocks_state_machine(std::shared_ptr<RocksState> state,
                                                         std::optional<IndexHead> index);
/// The committed rows of Space::kTransactions. Reads the disk.
Result<TxnRows> read_txn_rows(RocksEngine& engine, const StatePosition& state);
/// The contents of the row birth_key().
std::string encode_birth(const StateMachineEngine::Birth& birth);
/// The key ranges to delete with a state of one extent. `shared`: others use the tablet as well.
std::vector<DbSpan> erasable_spans(const StatePosition& extent, bool shared);
/// The rows of states that are removed or replaced.
class Erasure {
 public:
  explicit Erasure(RocksEngine& engine) : engine_(engine) {}
  void add(GroupId group, const StatePosition& state);
  /// To be covered by range tombstones.
  const std::vector<DbSpan>& spans() const { return spans_; }
  /// Call this once they are written.
  void leave_tablets();

 private:
  RocksEngine& engine_;
  std::vector<DbSpan> spans_;
  std::vector<StatePosition> sharing_;  ///< Extents in tablets that others use as well.
  std::vector<TabletId> emptied_;
};
/// The contents of the row absorbed_key() for this frozen range.
std::string encode_absorbed(const RangeDescriptor& frozen);
/// Deletes everything of the groups, durably.
Status erase_groups(RocksEngine& engine, std::span<const GroupId> groups);

}  // namespace multiraft::kv
