#pragma once
// Limits how many stores run a long command at a time. Such a command can occupy a thread of the
// pool for many seconds, and the other groups need those threads to apply their entries.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "base/limits.h"
#include "base/mutex.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// One per node. Thread-safe. Stores get their permits in the order in which they began to wait.
class LongCommands {
 public:
  static constexpr size_t kRunningMax = 2;
  /// A command is long once its admission::Meter has counted this much.
  static constexpr uint64_t kCostMin = 16 * limits::kMiB;

  /// The right to continue a long command. It is empty at first.
  class Permit {
   public:
    Permit(LongCommands& commands, GroupId store) : commands_(commands), store_(store) {}
    ~Permit() {
      if (is_held_) commands_.release();
    }
    Permit(const Permit&) = delete;
    Permit& operator=(const Permit&) = delete;

    /// Also returns true if the permit is already held.
    bool try_acquire() {
      is_held_ = is_held_ || commands_.try_acquire(store_);
      return is_held_;
    }

   private:
    LongCommands& commands_;
    const GroupId store_;
    bool is_held_ = false;
  };

  /// Puts the store into the queue, and returns true once a permit is free for it.
  bool poll(GroupId store) {
    const MutexLock lock(mutex_);
    if (place_of(store) == waiting_.size()) waiting_.push_back(store);
    if (is_turn_of(store)) return true;
    // A store that does not use its turn has probably been stopped or removed.
    if (running_ < kRunningMax && ++idle_polls_ > kIdlePollsPerStoreMax * waiting_.size()) {
      waiting_.pop_front();
      idle_polls_ = 0;
    }
    return false;
  }

 private:
  static constexpr size_t kIdlePollsPerStoreMax = 20;

  size_t place_of(GroupId store) const MR_REQUIRES(mutex_) {
    return static_cast<size_t>(std::ranges::find(waiting_, store) - waiting_.begin());
  }
  bool is_turn_of(GroupId store) const MR_REQUIRES(mutex_) {
    return running_ + place_of(store) < kRunningMax;
  }
  bool try_acquire(GroupId store) {
    const MutexLock lock(mutex_);
    if (!is_turn_of(store)) return false;
    if (place_of(store) == 0) idle_polls_ = 0;
    std::erase(waiting_, store);
    ++running_;
    return true;
  }
  void release() {
    const MutexLock lock(mutex_);
    --running_;
  }

  Mutex mutex_;
  size_t running_ MR_GUARDED_BY(mutex_) = 0;
  size_t idle_polls_ MR_GUARDED_BY(mutex_) = 0;
  std::deque<GroupId> waiting_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::kv
