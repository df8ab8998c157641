#pragma once
// Reads entries that are not in the cache. Other threads read them from the segments, and they are
// kept until the group that asked fetches them.
//
//   entries() ──▶ take(): nothing there ──▶ request() ··· a thread reads ··· on_read(): the group
//   is notified ──▶ it asks again ──▶ take()
//
// The number of reads and the bytes waiting to be fetched are limited. The owner's thread only.

#include <absl/container/flat_hash_set.h>

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "base/task.h"
#include "env/blocking_pool.h"
#include "env/env.h"
#include "log/entry_read.h"

namespace multiraft::log {

class GroupState;

class OldEntries {
 public:
  struct Callbacks {
    std::function<GroupState*(GroupId)> find;
    /// Entries of the group were read, or have moved meanwhile: the group should ask again.
    std::function<void(GroupId)> ready;
    /// A read failed: kCorruption, or the error of the disk. No more reads are started.
    std::function<void(const Status&)> failed;
  };

  OldEntries(env::BlockingPool& pool, size_t reads_max, env::Clock& clock, env::Executor& owner,
             Callbacks callbacks);
  OldEntries(const OldEntries&) = delete;
  OldEntries& operator=(const OldEntries&) = delete;

  /// Appends entries of [low, high) that were read and are still valid to `entries`, and returns
  /// their number. Entries that were all fetched are dropped.
  size_t take(const GroupState& group, LogIndex low, LogIndex high,
              std::vector<raft::Entry>& entries);
  /// Starts to read about `bytes_max` bytes of [low, high). No effect if that is under way already.
  void request(GroupId group, LogIndex low, LogIndex high, size_t bytes_max);
  void forget(GroupId group);

  /// When the oldest unfinished read began.
  std::optional<env::MonotonicTime> oldest() const;
  uint64_t bytes() const { return bytes_; }

 private:
  using Key = std::pair<GroupId, LogIndex>;
  struct Request {
    Key key;
    LogIndex high;
    size_t bytes_max;
  };
  struct Job {
    Key key;
    EntryRead read;
    env::MonotonicTime began;
    std::optional<Result<std::vector<raft::Entry>>> result;
  };
  /// Entries that were read.
  struct Window {
    EntryRead read;
    std::vector<raft::Entry> entries;
    uint64_t bytes = 0;
    std::list<Key>::iterator age;
  };
  using Windows = std::map<Key, Window>;

  void start_next();
  void on_read(const std::shared_ptr<Job>& job);
  void keep(Job& job, std::vector<raft::Entry> entries);
  Windows::iterator drop(Windows::iterator window);

  env::BlockingPool& pool_;
  const size_t reads_max_;
  env::Clock& clock_;
  env::Executor& owner_;
  const Callbacks callbacks_;
  std::deque<Request> waiting_;
  absl::flat_hash_set<Key> asked_;  ///< Waiting or being read.
  std::list<std::shared_ptr<Job>> under_way_;
  Windows windows_;
  std::list<Key> ages_;  ///< Oldest first.
  uint64_t bytes_ = 0;
  bool failed_ = false;
  Lifetime lifetime_;
};

}  // namespace multiraft::log
