#pragma once
// When the first key of each group expires, so that groups without expired keys need no check.

#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "kv/types.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// Covers the groups of one engine. Thread-safe; only one check per group at a time. Times are
/// lower bounds: a removed or rewritten key still counts until the group is checked.
class ExpirySchedule {
 public:
  /// A key that expires at this time was committed.
  void expect(GroupId group, WallTime at) {
    const MutexLock lock(mutex_);
    Group& entry = groups_[group];
    if (entry.checking && (!entry.since || at < entry.since)) entry.since = at;
    if (!entry.first || at < entry.first) move(group, entry, at);
  }
  /// Groups in which a key may have expired.
  std::vector<GroupId> due(WallTime now) const {
    const MutexLock lock(mutex_);
    std::vector<GroupId> due;
    for (const auto& [at, group] : order_) {
      if (at > now) break;
      due.push_back(group);
    }
    return due;
  }
  /// The first time after `after` at which a group becomes due; 0 if there is none.
  WallTime next(WallTime after) const {
    const MutexLock lock(mutex_);
    const auto found = order_.lower_bound({after + 1, GroupId()});
    return found == order_.end() ? WallTime() : found->first;
  }
  /// A search for the group's first expiring key begins.
  void begin_check(GroupId group) {
    const MutexLock lock(mutex_);
    const auto it = groups_.find(group);
    if (it == groups_.end()) return;
    it->second.checking = true;
    it->second.since = {};
  }
  /// `first`: its expiry time; 0: no key expires. Keys committed meanwhile also count.
  void end_check(GroupId group, WallTime first) {
    const MutexLock lock(mutex_);
    const auto it = groups_.find(group);
    if (it == groups_.end() || !it->second.checking) return;
    Group& entry = it->second;
    if (entry.since && (!first || entry.since < first)) first = entry.since;
    entry.checking = false;
    if (first) {
      move(group, entry, first);
    } else {
      order_.erase({entry.first, group});
      groups_.erase(it);
    }
  }
  void forget(GroupId group) {
    const MutexLock lock(mutex_);
    const auto it = groups_.find(group);
    if (it == groups_.end()) return;
    order_.erase({it->second.first, group});
    groups_.erase(it);
  }

 private:
  struct Group {
    WallTime first;
    WallTime since;  ///< The earliest one committed during a check.
    bool checking = false;
  };
  void move(GroupId group, Group& entry, WallTime first) MR_REQUIRES(mutex_) {
    if (entry.first) order_.erase({entry.first, group});
    entry.first = first;
    order_.insert({first, group});
  }

  mutable Mutex mutex_;
  absl::flat_hash_map<GroupId, Group> groups_ MR_GUARDED_BY(mutex_);
  absl::btree_set<std::pair<WallTime, GroupId>> order_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::kv
