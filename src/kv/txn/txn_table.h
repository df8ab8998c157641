#pragma once
// The locks, records and fences of one replica, in memory. They follow from its rows of
// Space::kTransactions, and are built again when it is opened, split, merged or restored.

#include <absl/functional/function_ref.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/task.h"
#include "kv/record.h"
#include "kv/txn/shared_adds.h"
#include "kv/txn/span_cover.h"
#include "kv/txn/step.h"

namespace multiraft::kv {

struct Holder {
  TxnId id;
  Coordinator coordinator;
  WallTime since;
  friend bool operator==(const Holder&, const Holder&) = default;
};

/// All locks of a key have the same mode.
struct Lock {
  /// Shared by the locks of one entry, because it contains the home key, which may be long.
  std::shared_ptr<const Holder> holder;
  Revision revision;
  uint32_t value_bytes = 0;    ///< The most that one of the branches writes.
  bool changes = false;        ///< One of the branches changes the key.
  bool counts_holder = false;  ///< Its memory includes the holder's. Set in one lock of each entry.
  LockMode mode = LockMode::kWrite;
  AddBounds adds{};  ///< For LockMode::kAdd.
};

/// Keeps the writes of other entries out of a span, and with LockMode::kWrite their reads too. It
/// changes nothing, so readers ignore it.
struct SpanLock {
  std::shared_ptr<const Holder> holder;
  Revision revision;
  std::string end;
  LockMode mode = LockMode::kWrite;
};

/// Estimates of the memory that a node needs. Its sweeper keeps another copy of each id.
inline size_t lock_memory(std::string_view key) { return 128 + key.size(); }
inline size_t holder_memory(const TxnId& id) { return 128 + 2 * id.home.size(); }
inline size_t span_memory(const Claim& span, const TxnId& id) {
  return lock_memory(span.start) + span.span_end.size() + holder_memory(id);
}
inline size_t record_memory(const TxnId& id) { return 256 + 3 * id.home.size(); }

struct Fence {
  Revision revision;
  uint64_t version = 0;  ///< It only holds while the range has this version.
};

struct TxnRows {
  std::multimap<std::string, Lock, std::less<>> locks;
  std::multimap<std::string, SpanLock, std::less<>> spans;  ///< By their first keys.
  std::map<TxnId, Holder> records;
  std::map<std::string, Fence, std::less<>> fences;  ///< By the first key that the range had.

  std::multimap<Revision, std::shared_ptr<const Holder>> loaded_holders;  ///< Only for add().

  /// kCorruption if the row is malformed.
  Status add(const Record& row);
  bool empty() const { return locks.empty() && spans.empty() && records.empty() && fences.empty(); }
  /// Visits the locks of keys in ascending order, and then those of spans with their first keys.
  void for_each_lock(absl::FunctionRef<void(const std::string&, const Holder&)> visit) const;

 private:
  std::shared_ptr<const Holder> share(const Holder& holder, Revision revision);
};

/// A key that a transaction may be changing.
struct ChangingKey {
  std::string key;
  bool has_adds = false;  ///< Its locks have LockMode::kAdd.
};

/// For a read of a key with locked adds. They finish in another order than they commit, so the row
/// may have a sum that the key has never had. The router retries it, as it does when keys have
/// moved.
inline Status locked_adds_status() { return {StatusCode::kConflict, "a key was locked meanwhile"}; }

class TxnTables;

/// Changed by the thread that applies or restores; read by any thread. An empty `end` of a span is
/// the end of the keyspace.
///
/// The table is ahead of what readers see until the engine commits. So readers heed a lock from the
/// moment it is applied until settle() after its release.
class TxnTable : public std::enable_shared_from_this<TxnTable> {
 public:
  /// `all` may be null; otherwise it must outlive every change.
  TxnTable(GroupId group, TxnTables* all);
  ~TxnTable();

  GroupId group() const { return group_; }
  /// True if there is no row, applied or visible. Needs no lock.
  bool empty() const { return empty_; }

  // -- The applied state. The first four see a span lock as a lock on each of its keys.
  /// Any of the key's locks, or that of the transaction `id`.
  std::optional<Lock> lock_of(std::string_view key, const TxnId* id = nullptr) const;
  /// True if a lock is incompatible with the claim.
  bool is_locked(const Claim& claim) const;
  /// The first key with a lock that is incompatible with `mode`.
  std::optional<std::string> first_lock(std::string_view start, std::string_view end,
                                        LockMode mode = LockMode::kWrite) const;
  /// The sum of the key's locked adds; nullopt if it has none.
  std::optional<AddBounds> adds_of(std::string_view key) const;
  /// The key locks of the transaction.
  std::vector<std::pair<std::string, Lock>> locks_of(const TxnId& id, std::string_view start,
                                                     std::string_view end) const;
  /// The span locks of the transaction that begin in [start, end).
  std::vector<std::pair<std::string, SpanLock>> spans_of(const TxnId& id, std::string_view start,
                                                         std::string_view end) const;
  /// The size of the keys and values that finishing those locks may write.
  size_t stored_bytes(const TxnId& id, std::string_view start, std::string_view end) const;
  bool has_record(const TxnId& id) const;
  std::optional<Fence> fence_at(std::string_view start) const;
  /// `visit` must not call the table. Nothing can be applied to the group while it runs.
  void inspect(absl::FunctionRef<void(const TxnRows&)> visit) const;

  // -- For readers. Only locks that may change their keys count.
  /// True if such a lock in the span has a revision up to `through`.
  bool changes_through(std::string_view start, std::string_view end, Revision through) const;
  /// The highest revision of such a lock in the span; 0: there is none.
  Revision newest_change(std::string_view start, std::string_view end) const;
  /// The first such key, or the last. `take_view` runs while no lock comes or goes, so a view of
  /// the state that it takes has no such lock before that key.
  std::optional<ChangingKey> first_change(std::string_view start, std::string_view end,
                                          bool reverse, absl::FunctionRef<void()> take_view) const;
  /// The same for these keys and spans: true if one of them has such a lock. Claims with
  /// LockMode::kAdd are left out.
  bool changes_any(std::span<const Claim> claims, absl::FunctionRef<void()> take_view) const;
  /// The same for a transaction without writes.
  bool changes_any(const Transaction& transaction, absl::FunctionRef<void()> take_view) const;
  /// The same for one key and the locks with LockMode::kAdd.
  bool has_adds(std::string_view key, absl::FunctionRef<void()> take_view) const;
  /// Becomes true before the first such lock appears, and stays so. Needs no lock.
  bool has_had_adds() const { return has_had_adds_; }
  /// Runs `wake` once, when the next release is visible. It runs on any thread, and may only post.
  void on_release(Task wake);

  // -- A transaction is stuck while this node cannot reach its home. This is only a hint for those
  // who would wait for its locks, and no part of the replicated state.
  /// Replaces the stuck transactions. Each has the range of its home.
  void set_stuck(std::map<TxnId, GroupId> homes);
  /// The home of a stuck transaction that has a lock which is incompatible with one of the claims.
  std::optional<GroupId> stuck_home(std::span<const Claim> claims) const;
  /// The home of a stuck transaction for which changes_through() is true.
  std::optional<GroupId> stuck_home(std::string_view start, std::string_view end,
                                    Revision through) const;

  // -- Changes.
  void add(TxnRows rows);
  void remove_lock(std::string_view key, Revision revision);
  void remove_span(std::string_view start, Revision revision);
  void remove_record(const TxnId& id);
  void remove_fence(std::string_view start);
  /// The keys from this one on have gone to another range. See divide_span_locks().
  void drop_from(std::string_view key);
  /// A state with these rows may become visible at any moment.
  void expect(const TxnRows& rows);
  /// Includes settle().
  void replace(TxnRows rows);
  /// The state machine is gone. Wakes nobody, because their threads may be gone too.
  void close();
  /// Readers now see everything that was applied.
  void settle();

 private:
  friend class TxnTables;
  struct Change {
    Revision revision;
    LockMode mode;
  };
  /// Visits the locks that readers heed, in no certain order, until `take` returns false.
  void for_each_change(std::string_view start, std::string_view end,
                       absl::FunctionRef<bool(const std::string&, Change)> take) const
      MR_REQUIRES(mutex_);
  std::optional<GroupId> home_if_stuck(const Holder& holder) const MR_REQUIRES(mutex_);
  void set_memory(size_t bytes) MR_REQUIRES(mutex_);
  /// Must precede the addition of these rows.
  void index(const TxnRows& rows) MR_REQUIRES(mutex_);
  void cover_spans(const TxnRows& rows) MR_REQUIRES(mutex_);
  /// Keeps readers waiting for a lock that is not in `rows_`.
  void keep_visible(const std::string& key, const Lock& lock) MR_REQUIRES(mutex_);

  const GroupId group_;
  TxnTables* const all_;
  const std::shared_ptr<std::atomic<size_t>> memory_of_all_;
  std::atomic<bool> empty_ = true;
  mutable Mutex mutex_;
  std::atomic<bool> has_had_adds_ = false;
  std::map<TxnId, GroupId> stuck_ MR_GUARDED_BY(mutex_);
  TxnRows rows_ MR_GUARDED_BY(mutex_);
  SpanCover spanned_ MR_GUARDED_BY(mutex_);
  SpanCover spanned_exclusively_ MR_GUARDED_BY(mutex_);
  size_t memory_bytes_ MR_GUARDED_BY(mutex_) = 0;
  /// Locks that readers may see, although they are not in `rows_`.
  std::multimap<std::string, Change, std::less<>> visible_ MR_GUARDED_BY(mutex_);
  bool has_released_ MR_GUARDED_BY(mutex_) = false;
  std::vector<Task> waiting_ MR_GUARDED_BY(mutex_);
};

/// Knows the tables of a node that have rows, so that idle ranges cost nothing. Thread-safe.
class TxnTables {
 public:
  /// Sorted by group.
  std::vector<std::shared_ptr<TxnTable>> busy();
  /// The memory of all locks and records.
  size_t memory_bytes() const { return *memory_bytes_; }

 private:
  friend class TxnTable;
  const std::shared_ptr<std::atomic<size_t>> memory_bytes_ =
      std::make_shared<std::atomic<size_t>>(0);
  Mutex mutex_;
  std::map<GroupId, std::weak_ptr<TxnTable>> tables_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::kv
