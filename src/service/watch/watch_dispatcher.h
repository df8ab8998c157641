#pragma once
// Distributes changes, which the engines report, to watches.
//
//   engine (group's worker) --> ChangeHistory <-- Watch::next()      (clients' workers)
//                          \--> Audience, one per worker with watchers: wakes those concerned

#include <absl/container/flat_hash_map.h>

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "env/executor.h"
#include "kv/change_observer.h"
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
  /// How often the replica has become weak. A watch ends when this changes, and continues on
  /// another member.
  uint64_t weakenings() const { return weakenings_.load(); }
  void note_weak();
  /// Notifies the listeners. Very cheap if there are none.
  void notify();

  /// The keys from `start` on came by a merge at the revision `at`.
  struct Annex {
    std::string start;
    kv::Revision at;
    GroupId source;         ///< The range that had them; 0 if it is forgotten.
    kv::Revision through;   ///< Their changes in that range end here.
    kv::Revision first_at;  ///< Before `at` if this stands for several forgotten merges.
  };
  void add_annex(Annex annex);
  /// The last merge in (after, through] that has brought keys below `end`. An empty `end` is the
  /// end of the keyspace.
  std::optional<Annex> last_annex(kv::Revision after, kv::Revision through, std::string_view end);

 private:
  std::shared_ptr<Audience> audience_of(env::Executor& executor) MR_REQUIRES(mutex_);

  const std::shared_ptr<ChangeHistory> history_;
  std::atomic<bool> closed_{false};
  std::atomic<bool> has_changes_{false};
  std::atomic<size_t> listeners_{0};
  std::atomic<uint64_t> weakenings_{0};
  Mutex mutex_;
  std::vector<std::shared_ptr<Audience>> audiences_ MR_GUARDED_BY(mutex_);
  std::vector<Annex> annexes_ MR_GUARDED_BY(mutex_);  ///< The oldest first.
};

/// The changes of the keys [start, end) with revisions in (after, through] are in this feed.
struct HistoryPiece {
  std::shared_ptr<GroupFeed> feed;
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  kv::Revision after;
  kv::Revision through;
};

/// The feeds of all groups of a node. Thread-safe; must outlive the engines.
class WatchDispatcher final : public kv::ChangeObserver {
 public:
  explicit WatchDispatcher(HistoryLimits limits = {})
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

  /// See host::HostListener::on_weak().
  void on_weak(GroupId group);

  /// Must be called on the thread of the group's worker, with the state at `applied`.
  std::shared_ptr<GroupFeed> open(GroupId group, kv::Revision applied);
  /// Where the keys of a range were changed before the last split or merge that brought it any.
  struct Lineage {
    std::optional<kv::Revision> through;  ///< That split or merge; nullopt if there was none.
    std::vector<HistoryPiece> pieces;     ///< No two of them contain the same change.
    /// The merge is not committed, so the changes from before it are incomplete. Ask again.
    bool is_pending = false;
  };
  /// For the changes after `from` of the keys [start, end), which the range must own. nullopt if
  /// this node lacks the feed of a range that had some of the keys.
  std::optional<Lineage> lineage_of(GroupId range, const std::string& start, const std::string& end,
                                    kv::Revision from) const;
  /// The same for a caller that also reads the range's own feed, and so notices if that has a gap.
  /// It is the last piece. nullopt also while a merge is pending.
  std::optional<std::vector<HistoryPiece>> pieces_of(GroupId range, const std::string& start,
                                                     const std::string& end, kv::Revision after,
                                                     kv::Revision through) const;
  void keep_dropped_keys(bool keeps) { budget_->keep_dropped_keys(keeps); }
  /// True if somebody on this node waits for changes of the group.
  bool is_watched(GroupId group) const;
  /// True if a key of the group has changed since this process opened its state.
  bool has_changes(GroupId group) const;
  /// Memory of all histories.
  size_t history_bytes() const { return budget_->used(); }

 private:
  /// A range was split off `parent`. Its own revisions follow `at`.
  struct Origin {
    GroupId parent;
    kv::Revision at;
    kv::Revision parent_through;  ///< The parent's changes of its keys end here.
  };

  std::optional<Lineage> trace(GroupId range, const std::string& start, const std::string& end,
                               kv::Revision from) const;
  std::shared_ptr<GroupFeed> find(GroupId group) const;
  /// Also finds the feed of a range that was absorbed.
  std::shared_ptr<GroupFeed> find_with_absorbed(GroupId range) const;
  /// nullopt unless one of the last splits that this process has applied created the range.
  std::optional<Origin> origin_of(GroupId range) const;

  const std::shared_ptr<HistoryBudget> budget_;
  mutable Mutex mutex_;
  absl::flat_hash_map<GroupId, std::shared_ptr<GroupFeed>> feeds_ MR_GUARDED_BY(mutex_);
  std::map<GroupId, Origin> origins_ MR_GUARDED_BY(mutex_);  ///< Later ranges have higher ids.
  /// The feeds of the ranges that were absorbed last, and the order of those merges.
  absl::flat_hash_map<GroupId, std::shared_ptr<GroupFeed>> absorbed_ MR_GUARDED_BY(mutex_);
  std::deque<GroupId> absorbed_order_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::service
