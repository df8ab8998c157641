#pragma once
// One client that watches the keys of a group.

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/task.h"
#include "env/clock.h"
#include "env/executor.h"
#include "service/watch/watch_dispatcher.h"

namespace multiraft::service {

class LineageReader;

struct WatchRequest {
  std::string key;      ///< A key, or the beginning of keys.
  bool prefix = false;  ///< With an empty `key`: all keys.
  /// Start after this index; nullopt: after the currently applied one.
  std::optional<kv::Revision> from;
  /// Returns false when the replica no longer gets all changes of the keys. Null: always true.
  /// A commit that makes it false must do so for all open watches of the group.
  std::function<bool()> is_whole = nullptr;
  /// If set, the keys are those in [key, end). Empty: the end of the keyspace.
  std::optional<std::string> end = {};
  bool confirm = false;  ///< Each batch of changes comes with a sign of life.
  /// If a split or a merge after `from` has brought some of the keys to the group, the watch
  /// delivers their changes up to that revision, reports it as its progress, and ends.
  WatchDispatcher::Lineage lineage = {};
  /// A slow reader keeps the watch for as long as the history has its next change.
  bool patient = false;
  uint32_t progress_slowdown = 1;  ///< The factor for Watch::kProgressNs.

  /// The first key after the watched ones; empty if there is none.
  std::string keys_end() const;
};

/// Reads the group's history at the speed of its client and stores nothing itself, so that slow
/// clients use no memory. All calls are made and all callbacks come on the thread of `executor`.
class Watch final : ChangeListener {
 public:
  /// Time between two signs of life.
  static constexpr int64_t kProgressNs = 8 * env::kSecond;
  /// A client that reads more slowly than the group is written loses its watch when it is this far
  /// behind.
  static constexpr size_t kBehindBytesMax = limits::kMiB;
  /// Only the deletion of a span has more changes in one entry. Each of its watchers would
  /// otherwise hold a list of all of them.
  static constexpr size_t kBatchChangesMax = 2 * limits::kTransactionItemsMax;

  /// Null if the history does not begin early enough. `wake` is called when next() has more, but
  /// never during a call.
  static std::unique_ptr<Watch> start(std::shared_ptr<GroupFeed> feed, WatchRequest request,
                                      env::Executor& executor, env::Clock& clock, Task wake);
  ~Watch() override;

  enum class State : uint8_t {
    kOpen,
    /// Changes are missing: the client is too slow, a snapshot was installed, or the range was
    /// split.
    kLagging,
    kGone,  ///< The replica no longer exists.
  };
  struct Batch {
    std::vector<kv::Change> changes;
    bool ends_within_entry = false;  ///< More changes with the last revision follow.
    bool progress = false;           ///< A sign of life is due.
    /// For the sign of life: all changes up to here were delivered. nullopt: the state has not
    /// reached the index that the client asked for, and may never do so.
    std::optional<kv::Revision> through;
    /// Set, with or without a sign of life, if the watch has read all that the group has applied.
    std::optional<kv::Revision> reached;
    std::vector<std::shared_ptr<const void>> owners;  ///< Memory that `changes` points to.
  };
  /// Returns the next changes in log order, up to the end of the index that reaches `bytes_max`,
  /// but at most kBatchChangesMax, and fewer if `bytes_max` is below 256 KiB.
  /// Call it when the client has received the earlier ones.
  State next(size_t bytes_max, Batch& batch);
  /// The watch delivers the changes after this revision.
  kv::Revision from() const { return from_; }
  /// All changes up to here were delivered. A watch that ends reports it in its last batch.
  std::optional<kv::Revision> position() const { return position_; }

 private:
  Watch(std::shared_ptr<GroupFeed> feed, WatchRequest request, env::Executor& executor,
        env::Clock& clock, Task wake);
  void on_changes() override { wake_(); }
  void on_skipped(ChangeHistory::End through) override;
  bool may_sleep() const override { return is_whole(); }
  bool is_whole() const { return !request_.is_whole || request_.is_whole(); }
  State read_next(size_t bytes_max, Batch& batch);
  State read_lineage(size_t bytes_max, Batch& batch);
  /// Leaves out an entry that may be incomplete; the client gets it after reconnecting.
  State end_at_gap(Batch& batch) const;
  /// Follows the changes of a batch with a sign of life, if the client has asked for that.
  void confirm(Batch& batch) const;
  bool matches(std::string_view key) const;
  /// True if more changes than the limit were added since the last call.
  bool fell_behind(ChangeHistory::Offset end) const;
  void arm_progress();

  const std::shared_ptr<GroupFeed> feed_;
  const WatchRequest request_;
  const std::string keys_end_;
  env::Executor& executor_;
  env::Clock& clock_;
  Task wake_;
  Audience& audience_;
  std::unique_ptr<LineageReader> lineage_;  ///< If set, it is read instead of the feed.
  kv::Revision from_;                       ///< Skip changes up to here.
  kv::Revision after_;                      ///< All changes up to here were delivered.
  ChangeHistory::Offset at_ = 0;            ///< After the last delivered change.
  ChangeHistory::Offset seen_ = 0;          ///< The end of the history that at_ must still reach.
  bool busy_ = false;                       ///< The last call returned something.
  bool progress_due_ = true;
  std::optional<kv::Revision> position_;
  env::TimerId timer_ = 0;
};

}  // namespace multiraft::service
