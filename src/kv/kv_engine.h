#pragma once
// The key-value state machine with two engines, RocksDB and memory. Both behave alike: the same
// commands (command.h) give the same results, hashes and snapshots.
//
// Reads see the effects of apply() after the engine's commit(), atomically per group.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/footprint.h"
#include "base/limits.h"
#include "base/span.h"
#include "kv/change_observer.h"
#include "kv/outcome.h"
#include "kv/pins/history_reads.h"
#include "kv/range_descriptor.h"
#include "kv/state_hash.h"
#include "kv/txn/part_read.h"
#include "kv/types.h"
#include "multiraft/bytes.h"
#include "multiraft/state_machine.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace rocksdb {
class Env;
}

namespace multiraft::kv {

class PinSink;
class StoreMachine;
class StoreRows;
class TxnTable;
class TxnTables;

/// Whether a read may wait for the disk.
enum class ReadTier : uint8_t {
  kAny,
  /// For worker threads: kUnavailable if the disk would be needed. A scan also returns it if it
  /// meets many deleted keys, because skipping them takes long even in memory.
  kCached,
};

struct KvValue {
  SharedBytes value;
  Revision revision;  ///< The key's last write.
  WallTime
      expires_at{};  ///< Expiry time; 0: never. Expired keys exist until a command removes them.
};

struct KvItem {
  std::string key;
  SharedBytes value;  ///< Empty with keys_only.
  Revision revision;
  WallTime expires_at{};
};

/// Requests the keys in [start, end), in byte order. An empty `end` is the end of the keyspace.
struct ScanRequest {
  std::string_view start{};
  std::string_view end{};
  size_t items_max = 1'000;
  /// A page ends with the item that reaches this size of keys and values.
  size_t bytes_max = 4 * limits::kMiB;
  bool reverse = false;  ///< Starts at the end of the range.
  bool keys_only = false;
  /// Only return ScanPage::count, for the whole range.
  bool count_only = false;
  ReadTier tier = ReadTier::kAny;
  /// The page ends before a key that a transaction may be changing, or has only that key. So it may
  /// be empty without being the last.
  bool ends_at_lock = false;
  /// With `ends_at_lock`: the scan fails like get_between_adds() if it would have only such a key.
  bool heeds_adds = false;
  /// If set, the keys are read at the snapshot with this Pin::id, and locks do not matter. The
  /// scan fails with pin_missing() if the range does not have that pin for all of them.
  uint64_t snapshot = 0;
  /// For a client: the scan fails like get() at a write fence, unless that has `fence_token`.
  bool heeds_fences = false;
  uint64_t fence_token = 0;

  Status check_fences(const WriteFences& fences) const {
    return fenced_status(heeds_fences ? fences.blocking_read(start, end, fence_token) : 0);
  }
};

struct ScanPage {
  std::vector<KvItem> items;
  uint64_t count = 0;  ///< Number of items; with count_only: keys in the range.
  Revision revision;   ///< The state that was read: all writes up to here, no later ones.
  /// Set if there is more: the `start` (or `end`, in reverse) of the request for the next page.
  std::optional<std::string> next;
  bool is_cut = false;  ///< It would be longer without ScanRequest::ends_at_lock.
};

/// A key and its expiry time.
struct ExpiredKey {
  WallTime at;
  std::string key;
};

/// The request that a group will forget next.
struct OldestRequest {
  WallTime time;            ///< 0 if the group remembers none.
  bool is_surplus = false;  ///< The group has more requests than it keeps for the full period.
};

/// Reads the committed state of one group. Any thread. May outlive the state machine, but not the
/// engine: once the state machine is gone every read returns kUnavailable. So a reader on another
/// thread never mistakes a deleted group for an empty one.
///
/// A range only answers for keys that it owns in the state that is read. kConflict: the key, or a
/// part of the scan, belongs to another range; descriptor() then says what this one owns.
///
/// get(), read() and read_part() fail with fenced_status() if a write fence refuses reads of a key.
class KvReader {
 public:
  virtual ~KvReader() = default;
  /// The keys that the group owns, in the state last read or a newer one. Never blocks.
  virtual RangeDescriptor descriptor() const = 0;
  /// nullopt if there is no such key.
  virtual Result<std::optional<KvValue>> get(std::string_view key,
                                             ReadTier tier = ReadTier::kAny) const = 0;
  /// Like get(), but fails with kConflict if the key has locked adds in the state that is read.
  virtual Result<std::optional<KvValue>> get_between_adds(std::string_view key,
                                                          ReadTier tier = ReadTier::kAny) const = 0;
  /// Reads one page, which is consistent in itself. Two pages may come from different states.
  virtual Result<ScanPage> scan(const ScanRequest& request) const = 0;
  /// Reads one key at the snapshot with this Pin::id. Fails with pin_missing().
  virtual Result<std::optional<KvValue>> get_at(uint64_t snapshot, std::string_view key,
                                                ReadTier tier = ReadTier::kAny) const = 0;
  /// Reads one page from the saved rows. Fails with pin_missing() unless a feed has kept these
  /// changes and the state has reached their revisions. Reads the disk.
  virtual Result<ChangesPage> changes(const ChangesRequest& request) const = 0;
  /// Walks over a limited number of saved rows, from `from` on; empty: from the first. It also
  /// works in a frozen range. Reads the disk.
  virtual Result<HistoryPage> inspect_history(std::string_view from) const = 0;
  /// Approximate size of the saved rows, including garbage but not those in memtables. Cheap; may
  /// read the disk.
  virtual Result<uint64_t> history_bytes() const = 0;
  /// The current RangeDescriptor::saved_through, which may not be committed yet. Never blocks.
  virtual Revision saved_through() const { return descriptor().saved_through; }
  /// Executes a transaction without writes. Everything is read from one state, Outcome::revision.
  /// ResultCode::kLocked if a transaction across ranges may be changing one of its keys.
  virtual Result<Outcome> read(const Transaction& transaction,
                               ReadTier tier = ReadTier::kAny) const = 0;
  /// Reads keys and spans from one state. Rows of more than `bytes_max` are refused.
  virtual Result<PartRows> read_part(std::span<const Selector> selectors, size_t bytes_max,
                                     ReadTier tier = ReadTier::kAny) const = 0;
  /// Up to `keys_max` keys that expire by `now`, the earliest first, for encode_expire(). May
  /// contain keys that were written again since. May read the disk.
  virtual Result<std::vector<ExpiredKey>> expired(WallTime now, size_t keys_max) const = 0;
  /// Approximate size of keys and values, uncompressed. Cheap; may read the disk.
  virtual Result<uint64_t> approximate_bytes() const = 0;
  /// The same, together with the saved rows and the remembered requests. Footprint::pin_percent is
  /// left to the caller. Cheap; may read the disk.
  virtual Result<Footprint> footprint() const = 0;
  /// It may read all remembered requests.
  virtual Result<OldestRequest> oldest_request() const = 0;
  /// The best key for a split: about half of the bytes are before it, and it is as short as
  /// possible. nullopt if the range has fewer than two keys. Reads the disk.
  virtual Result<std::optional<std::string>> split_key() const = 0;
  /// In how many places this node stores the rows: merges add places, a snapshot leaves one.
  virtual size_t extents() const { return 1; }
  /// The locks of the group. get() does not heed them. Valid as long as this reader.
  virtual TxnTable* transactions() const { return nullptr; }
  /// The rows of a store (store.h) in one state; none if the group is no store. They must not
  /// outlive this reader.
  virtual Result<std::unique_ptr<StoreRows>> store_rows(ReadTier tier) const;
};

/// The state of one group. Its snapshot readers and writers may outlive it, but not the engine.
class KvStateMachine : public StateMachine {
 public:
  virtual std::shared_ptr<const KvReader> reader() const = 0;
  bool takes_time(std::string_view command) const override { return kv::takes_time(command); }
  std::optional<Offspring> offspring_of(std::string_view command) const override;
  std::vector<ReplicaId> voters_assumed(std::string_view command) const final;

  Result<std::optional<KvValue>> get(std::string_view key, ReadTier tier = ReadTier::kAny) const {
    return reader()->get(key, tier);
  }
  Result<ScanPage> scan(const ScanRequest& request) const { return reader()->scan(request); }
};

/// The idempotency keys of one node.
struct IdempotencyMemory {
  size_t used_bytes = 0;  ///< For their hashes.
  /// What the groups store beyond the number of requests that each keeps in any case.
  uint64_t surplus_bytes = 0;
  uint64_t surplus_bytes_max = UINT64_MAX;  ///< How much of that suits this kind of engine.
};

/// Counters for metrics; all zero for the memory engine.
struct KvEngineStats {
  uint64_t memtable_bytes = 0;
  uint64_t block_cache_bytes = 0;
  uint64_t table_reader_bytes = 0;
  uint64_t disk_bytes = 0;
  uint64_t compaction_bytes_pending = 0;
  uint64_t batches_refused = 0;  ///< Commits refused because of a write stall.
  uint64_t l0_files = 0;         ///< Tables that are not merged into the levels yet.
  bool keeps_up = true;          ///< See StateMachineEngine::keeps_up().
};

/// Must outlive everything it has opened. Each thread commits what it has applied itself: a worker
/// is one thread, and commit(worker) writes what the state machines have buffered on it.
class KvEngine : public StateMachineEngine {
 public:
  /// kConflict: the group is open already, or a snapshot is still being installed for its former
  /// state machine. kOverloaded: the last effects of that one are not committed yet.
  virtual Result<std::unique_ptr<KvStateMachine>> open_kv(GroupId group) = 0;
  Result<std::unique_ptr<StateMachine>> open(GroupId group) final;
  using StateMachineEngine::destroy;
  Status destroy(GroupId group) { return destroy(std::span<const GroupId>(&group, 1)); }

  /// Waits until everything committed is durable. For shutdown, backups and tests.
  virtual Status flush() = 0;
  /// Groups in which KvReader::expired() may find keys. Any thread; takes time only for those.
  virtual std::vector<GroupId> groups_with_expired(WallTime now) const = 0;
  /// The first time after `after` at which groups_with_expired() gains a group; 0: none is known.
  /// Any thread.
  virtual WallTime next_expiry(WallTime after) const = 0;
  /// Frees the space of deleted keys, where that is worth its cost. To be called about every two
  /// seconds. `urgent`: the disk is nearly full. May take long, unless `cancelled` is set. Any
  /// thread.
  virtual void reclaim(bool /*urgent*/, std::atomic<bool>& /*cancelled*/) {}
  /// Only binaries that support this cluster version can open the state directory any more, so the
  /// engine may store what older ones cannot read. Any thread.
  virtual void allow_formats_of(uint32_t /*cluster_version*/) {}
  /// Any thread.
  virtual IdempotencyMemory idempotency_memory() const { return {}; }
  /// The bytes per second to which writers should slow down, or nullopt if the engine keeps up or
  /// is stuck. One thread calls it several times per second, with a monotonic time. Never blocks.
  virtual std::optional<uint64_t> measure_write_limit(int64_t /*now_ns*/) { return std::nullopt; }
  virtual KvEngineStats stats() const = 0;
};

/// Receive events of groups. Must outlive the engine; null: no receiver.
struct KvListeners {
  ChangeObserver* changes = nullptr;
  CheckpointSink* checkpoints = nullptr;
  TxnTables* transactions = nullptr;
  StoreMachine* stores = nullptr;  ///< If null, replicas stop before commands of stores.
  PinSink* pins = nullptr;
};

struct RocksOptions {
  /// Used by this engine only; created if necessary, and locked while it is open.
  std::string directory;
  size_t block_cache_bytes = 64 * limits::kMiB;   ///< For data, indexes and filters.
  size_t write_buffer_bytes = 16 * limits::kMiB;  ///< Larger ones slow down each put.
  int write_buffers_max = 3;                      ///< From 4 on RocksDB slows writers down.
  int background_jobs_max = 2;                    ///< Threads that flush and compact; at least 2.
  int open_files_max = 512;
  /// For the hashes of idempotency keys. Default: an eighth of the block cache.
  std::optional<size_t> idempotency_bytes;
  size_t table_bytes_target = 32 * limits::kMiB;  ///< Size of a table file.
  /// A command of a store keeps this much of its changes in memory, and the rest in `staging/`.
  size_t store_buffer_bytes = 8 * limits::kMiB;
  /// Receives RocksDB's warnings on any of its threads, also on threads that write. Must not block.
  /// This replaces RocksDB's own log file, which could block on a disk that hangs.
  std::function<void(std::string_view)> on_warning;
  KvListeners listeners;
  /// Null: the system's. Tests use a failing disk here.
  rocksdb::Env* env = nullptr;
};

/// Keeps all groups in one RocksDB without a write-ahead log. After a crash each group is at some
/// position between durable_index() and applied_index(), complete up to there. The Raft log must
/// keep all entries after durable_index().
///
/// apply() buffers and may read the disk for a delete. commit() is one write; kOverloaded (a write
/// stall) leaves the batch pending, and commit() is to be called again before more is applied.
/// RocksDB never slows a writer down: it takes a batch at once or refuses it, and
/// measure_write_limit() and keeps_up() ask for less before it has to.
/// destroy() waits for a flush, whatever the number of groups, and SnapshotWriter::finish() for a
/// flush and a file ingestion. destroy() is kOverloaded while a worker has not committed the last
/// effects of one of the groups.
/// finish() is atomic: after a crash the old or the new state is there, never a mixture.
Result<std::unique_ptr<KvEngine>> make_rocksdb_engine(const RocksOptions& options);

/// Ordered maps in memory: a state machine starts empty and its state ends with it; durable_index()
/// is 0. apply() is visible at once, and commit() only tells the listeners.
/// snapshot() copies one pointer for about 32 keys; afterwards the first write to each such block
/// of keys copies the block.
std::unique_ptr<KvEngine> make_memory_engine(const KvListeners& listeners = {});

}  // namespace multiraft::kv
