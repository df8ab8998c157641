#pragma once
// Limits how often logs may ask the engines of a node to flush. A flush makes the state of all
// groups durable, so one serves every group that asks; one flush per group would fill the engine
// with tiny tables.

#include <cstdint>
#include <map>

#include "base/mutex.h"
#include "env/clock.h"
#include "multiraft/state_machine.h"

namespace multiraft::host {

/// Thread-safe.
class FlushPacer {
 public:
  static constexpr int64_t kIntervalNs = 10 * env::kSecond;
  /// Shorter while the disk is low, because logs can be deleted after a flush.
  static constexpr int64_t kIntervalLowNs = 2 * env::kSecond;

  /// True if this request should be passed on to the engine.
  bool take(const StateMachineEngine& engine, env::MonotonicTime now, bool disk_low) {
    const MutexLock lock(mutex_);
    const auto [asked, is_first] = asked_.try_emplace(&engine, now);
    if (!is_first && now - asked->second < (disk_low ? kIntervalLowNs : kIntervalNs)) return false;
    asked->second = now;
    return true;
  }

 private:
  Mutex mutex_;
  std::map<const StateMachineEngine*, env::MonotonicTime> asked_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::host
