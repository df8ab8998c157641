#pragma once
// The latest changes of one group, kept in memory for clients that watch its keys.

#include <absl/functional/function_ref.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "base/mutex.h"
#include "kv/change_observer.h"
#include "kv/types.h"
#include "service/watch/dropped_keys.h"

namespace multiraft::service {

struct HistoryLimits {
  /// A group drops its oldest changes while the remaining ones still reach one of these limits.
  size_t changes_per_group = 100'000;
  size_t bytes_per_group = 64 * limits::kMiB;
  /// For all groups together. Above it the oldest changes of the node are dropped, but a
  /// quarter is a reserve for groups that have little, so that busy groups cannot displace them.
  size_t bytes_per_node = 256 * limits::kMiB;
};

class ChangeHistory;

/// Counts the memory of all histories of a node. Thread-safe.
class HistoryBudget {
 public:
  explicit HistoryBudget(HistoryLimits limits) : limits_(limits) {}
  const HistoryLimits& limits() const { return limits_; }
  size_t used() const { return used_.load(std::memory_order_relaxed) + dropped_.bytes(); }
  /// While this is on, the keys of dropped changes may take a quarter of the memory.
  void keep_dropped_keys(bool keeps);

 private:
  friend class ChangeHistory;
  struct Sealed {
    std::weak_ptr<ChangeHistory> history;
    uint64_t end = 0;
    bool is_last = false;  ///< The history's last block, which may have grown since.
    size_t bytes = 0;      ///< Set when it is spared.
  };
  /// The changes before `block.end` may be dropped, after those of all earlier calls.
  void enqueue(Sealed block);
  /// Drops the oldest changes of the node while it is over its limit, but not the last block of
  /// `writer`, whose readers have had no time to see it.
  void shrink(const ChangeHistory& writer);
  std::optional<Sealed> take_next_to_drop(size_t bytes_max);
  void take(size_t bytes) { used_.fetch_add(bytes, std::memory_order_relaxed); }
  void give_back(size_t bytes) { used_.fetch_sub(bytes, std::memory_order_relaxed); }

  const HistoryLimits limits_;
  std::atomic<size_t> used_{0};
  DroppedKeys dropped_;
  Mutex mutex_;
  std::deque<Sealed> oldest_first_ MR_GUARDED_BY(mutex_);
  /// Blocks of modest groups that have left `oldest_first_`.
  std::deque<Sealed> spared_ MR_GUARDED_BY(mutex_);
  size_t spared_bytes_ MR_GUARDED_BY(mutex_) = 0;
  size_t sweep_at_ MR_GUARDED_BY(mutex_) = 0;  ///< Doubles, so that sweeps are not quadratic.
};

/// Written by the thread that applies the group's commands; read by any thread.
///
/// Every write of the node is recorded, watched or not, because a client may start to watch at an
/// earlier index, on any member. So add() only copies to the end of a block and needs no lock.
/// publish() takes a lock that readers hold only for a moment: they look up which bytes to read,
/// and published bytes never change.
class ChangeHistory : public std::enable_shared_from_this<ChangeHistory> {
 public:
  /// A position of a reader: the number of bytes since the beginning.
  using Offset = uint64_t;

  /// Starts with the changes after `applied`.
  ChangeHistory(std::shared_ptr<HistoryBudget> budget, kv::Revision applied);

  // -- For the writer.
  /// Readers do not see the change yet.
  void add(const kv::Change& change);
  /// Makes everything that was added, up to `applied`, visible to readers.
  void publish(kv::Revision applied);
  /// The revision of the last publish() or restart().
  kv::Revision written_through() const { return through_; }
  /// The changes up to `applied` are unknown: drops everything before.
  void restart(kv::Revision applied);

  // -- For any thread.
  /// Position of the first change after `after`; earlier ones may follow there as well. nullopt if
  /// some of the changes were dropped.
  std::optional<Offset> find(kv::Revision after) const;
  struct End {
    Offset offset = 0;
    kv::Revision applied;
  };
  End end() const;
  /// Consecutive encoded changes, and the memory that contains them.
  struct Slice {
    std::shared_ptr<const void> owner;
    std::string_view bytes;
  };
  /// The changes at `from`, as far as they are in one block; empty at the end. nullopt: dropped.
  std::optional<Slice> read(Offset from) const;
  /// No later change has been published.
  kv::Revision last_change() const;
  /// Passes the keys of all changes in (after, through], and perhaps of others. They may repeat.
  /// False if some of them are unknown.
  bool visit_keys(kv::Revision after, kv::Revision through,
                  absl::FunctionRef<void(std::string_view key)> take) const;
  /// Removes the first change from `bytes`. False at the end.
  static bool next(std::string_view& bytes, kv::Change& change);

 private:
  friend class HistoryBudget;
  /// The writer fills the part after `published`; everything before it never changes.
  struct Block {
    Block(HistoryBudget& the_budget, size_t the_capacity, Offset the_begin);
    ~Block() { budget.give_back(capacity); }
    Block(const Block&) = delete;
    Block& operator=(const Block&) = delete;

    HistoryBudget& budget;
    const size_t capacity;
    const std::unique_ptr<char[]> data;
    const Offset begin;
    struct Content {
      size_t bytes = 0;
      size_t changes = 0;
      kv::Revision last;  ///< When it was last changed.
    };
    Content written;    ///< Used by the writer.
    Content published;  ///< Protected by the mutex.
  };

  /// The memory of the block that contains the byte before `end`. nullopt if there is none, or if
  /// the history has more than `bytes_max`.
  std::optional<size_t> block_bytes_if_within(Offset end, size_t bytes_max) const;
  void drop_front() MR_REQUIRES(mutex_);
  void drop_through(Offset end);
  /// Drops everything if the history still ends at `end`. Otherwise returns where it ends now.
  std::optional<Offset> drop_if_idle(Offset end);

  const std::shared_ptr<HistoryBudget> budget_;
  // -- Used by the writer.
  std::shared_ptr<Block> tail_;  ///< Only between add() and publish().
  std::weak_ptr<Block> last_;    ///< The same block afterwards, which the budget may then free.
  std::vector<std::shared_ptr<Block>> unpublished_;  ///< Blocks with unpublished changes.
  kv::Revision through_;
  Offset next_offset_ = 0;
  size_t next_block_bytes_;

  mutable Mutex mutex_;
  std::deque<std::shared_ptr<Block>> blocks_ MR_GUARDED_BY(mutex_);
  size_t bytes_ MR_GUARDED_BY(mutex_) = 0;
  size_t changes_ MR_GUARDED_BY(mutex_) = 0;
  kv::Revision known_from_ MR_GUARDED_BY(mutex_);     ///< All later changes are here.
  DroppedKeys::Chain dropped_ MR_GUARDED_BY(mutex_);  ///< It ends at `known_from_`.
  End end_ MR_GUARDED_BY(mutex_);
  bool last_is_queued_ MR_GUARDED_BY(mutex_) = false;  ///< In the budget.
};

}  // namespace multiraft::service
