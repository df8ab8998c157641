#pragma once
// Distributes changes, which the engines report, to watches.
//
//   engine (group's worker) --> ChangeHistory <-- Watch::next()      (clients' workers)
//                          \--> Audience, one per worker with watchers: wakes those concerned

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "env/executor.h"
#include "kv/change_feed.h"
#include "multiraft/types.h"
#include "service/watch/change_history.h"

namespace multiraft::service {

class Audience;

/// Is notified when the state of a group has changed. On its executor's thread.
class ChangeListener {
 public:
  virtual ~ChangeListener() = default;
  virtual void on_changes() = 0;

  // -- For a listener that uses Audience::sleep(). These must not add or remove listeners.
  /// None of its keys has changed between what it has read and `through`, which may be earlier.
  virtual void on_skipped(ChangeHistory::End /*through*/) {}
  /// False once the range of the group has changed, for example by a split.
  virtual bool may_sleep() const { return false; }

 private:
  friend class Audience;
  uint64_t serial_ = 0;
};

/// The changes of one state machine. Thread-safe; see ChangeHistory for its writer.
class GroupFeed {
 public:
  GroupFeed(std::shared_ptr<HistoryBudget> budget, kv::Revision applied)
      : history_(std::make_shared<ChangeHistory>(std::move(budget), applied)) {}

  ChangeHistory& history() { return *history_; }
  /// Must be called on the listener's executor. Each listener has one executor. The result is
  /// valid until the listener is removed.
  Audience& add(env::Executor& executor, ChangeListener& listener);
  void remove(env::Executor& executor, ChangeListener& listener);

  /// The state machine no longer exists, so there will be no more changes.
  bool closed() const { return closed_.load(std::memory_order_acquire); }
  void close();
  bool has_listeners() const { return listeners_.load() > 0; }
  /// True once a key has changed, even if the history has dropped that change.
  bool has_changes() const { return has_changes_.load(std::memory_order_relaxed); }
  void note_changes() { has_changes_.store(true, std::memory_order_relaxed); }
  /// Notifies the listeners. Very cheap if there are none.
  void notify();

  /// The keys in [start, end) came by a merge at the revision `at`.
  struct Annex {
    std::string start;
    std::string end;
    kv::Revision at;
    std::shared_ptr<GroupFeed> feed;  ///< Has their earlier changes; null if nobody has.
  };
  void add_annex(Annex annex);
  /// The last merge after `from` that has brought any of the keys in [start, end).
  std::optional<Annex> annex_after(kv::Revision from, std::string_view start, std::string_view end);
  /// Lets go of the feeds of all annexes, so that they form no chains.
  void release_annexes();

 private:
  std::shared_ptr<Audience> audience_of(env::Executor& executor) MR_REQUIRES(mutex_);

  const std::shared_ptr<ChangeHistory> history_;
  std::atomic<bool> closed_{false};
  std::atomic<bool> has_changes_{false};
  std::atomic<size_t> listeners_{0};
  Mutex mutex_;
  std::vector<std::shared_ptr<Audience>> audiences_ MR_GUARDED_BY(mutex_);
  std::vector<Annex> annexes_ MR_GUARDED_BY(mutex_);  ///< The oldest first.
};

/// The feeds of all groups of a node. Thread-safe; must outlive the engines.
class WatchFeed final : public kv::ChangeFeed {
 public:
  explicit WatchFeed(HistoryLimits limits = {})
      : budget_(std::make_shared<HistoryBudget>(limits)) {}

  /// Records all groups, because any of them may be watched from an earlier index.
  bool wants(GroupId) override { return true; }
  void committed(GroupId group, kv::Revision after, kv::Revision through,
                 std::span<const kv::Change> changes) override;
  void replaced(GroupId group, kv::Revision at) override;
  void divided(GroupId group, kv::Revision after, GroupId child,
               const kv::RangeDescriptor& born) override;
  void absorbed(GroupId group, kv::Revision after, GroupId other, const kv::RangeDescriptor& frozen,
                kv::Revision at) override;
  void closed(GroupId group) override;

  /// Must be called on the thread of the group's worker, with the state at `applied`.
  std::shared_ptr<GroupFeed> open(GroupId group, kv::Revision applied);
  /// A range got its keys, up to `end`, from `parent`. Its own revisions follow `at`.
  struct Origin {
    GroupId parent;
    std::string end;
    kv::Revision at;
  };
  /// nullopt unless one of the last splits that this process has applied created the range.
  std::optional<Origin> origin_of(GroupId range) const;
  /// True if somebody on this node waits for changes of the group.
  bool is_watched(GroupId group) const;
  /// True if a key of the group has changed since this process opened its state.
  bool has_changes(GroupId group) const;
  /// Memory of all histories.
  size_t history_bytes() const { return budget_->used(); }

 private:
  std::shared_ptr<GroupFeed> find(GroupId group) const;

  const std::shared_ptr<HistoryBudget> budget_;
  mutable Mutex mutex_;
  absl::flat_hash_map<GroupId, std::shared_ptr<GroupFeed>> feeds_ MR_GUARDED_BY(mutex_);
  std::map<GroupId, Origin> origins_ MR_GUARDED_BY(mutex_);  ///< Later ranges have higher ids.
};

}  // namespace multiraft::service
