#pragma once
// Decides who may create a replica of a group on this node: either its worker, because somebody
// asked for it, or a split of another group, perhaps on another worker. Never both.

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <utility>

#include "base/mutex.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// One entry per group; one Nursery for all workers of a node. Thread-safe.
///
///   free --occupy()--> taken --release()--> free           created, and later destroyed
///   free --conceive()--> awaited --born()--> taken         made by a split
///   taken, empty --conceive()--> awaited                   created, and never got a state
///                                  \--abandon()--> as before
class Nursery {
 public:
  /// `was_destroyed`: see HostOptions; may be null.
  explicit Nursery(std::function<bool(ReplicaId)> was_destroyed)
      : was_destroyed_(std::move(was_destroyed)) {}

  /// Reserves the group: it has a replica, gets one, or its old state is still being deleted.
  /// `empty`: the replica waits for a snapshot. Returns false while a split is creating one.
  bool occupy(GroupId group, ReplicaId replica, bool empty) {
    const MutexLock lock(mutex_);
    Place& place = places_[group];
    if (place.awaited) return false;
    place = {replica, empty, false};
    return true;
  }
  /// The replica and all its data are gone.
  void release(GroupId group) {
    const MutexLock lock(mutex_);
    places_.erase(group);
  }
  /// A snapshot is about to replace the state. False if a split is bringing one.
  bool fill(GroupId group) {
    const MutexLock lock(mutex_);
    const auto it = places_.find(group);
    if (it == places_.end()) return true;
    if (it->second.awaited) return false;
    it->second.empty = false;
    return true;
  }

  /// A split is about to create the replica. False if it must not: the replica was here before,
  /// another one is here, or this one already has a state of its own.
  bool conceive(GroupId group, ReplicaId replica) {
    if (was_destroyed_ && was_destroyed_(replica)) return false;
    const MutexLock lock(mutex_);
    const auto [it, free] = places_.try_emplace(group, Place{replica, false, true});
    if (free) return true;
    Place& place = it->second;
    if (place.replica != replica || !place.empty || place.awaited) return false;
    place.awaited = true;
    return true;
  }
  /// The split did not happen.
  void abandon(GroupId group) {
    const MutexLock lock(mutex_);
    const auto it = places_.find(group);
    if (it == places_.end()) return;
    it->second.awaited = false;
    if (!it->second.empty) places_.erase(it);
  }
  /// State and log of the new replica are durable.
  void born(GroupId group) {
    const MutexLock lock(mutex_);
    Place& place = places_[group];
    place.awaited = place.empty = false;
  }
  /// True while a split is creating a replica of the group.
  bool awaits(GroupId group) const {
    const MutexLock lock(mutex_);
    const auto it = places_.find(group);
    return it != places_.end() && it->second.awaited;
  }

 private:
  struct Place {
    ReplicaId replica;
    bool empty = false;
    bool awaited = false;
  };

  const std::function<bool(ReplicaId)> was_destroyed_;
  mutable Mutex mutex_;
  absl::flat_hash_map<GroupId, Place> places_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::host
