#pragma once
// Limits how often logs may ask the engines of a node to flush. A flush makes the state of all
// groups durable, so one serves every group that asks; one flush per group would fill the engine
// with tiny tables.

#include <cstdint>
#include <mutex>
#include <utility>
#include <vector>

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
    const std::lock_guard lock(mutex_);
    for (auto& [known, asked] : asked_) {
      if (known != &engine) continue;
      if (now - asked < (disk_low ? kIntervalLowNs : kIntervalNs)) return false;
      asked = now;
      return true;
    }
    asked_.emplace_back(&engine, now);
    return true;
  }

 private:
  std::mutex mutex_;
  std::vector<std::pair<const StateMachineEngine*, env::MonotonicTime>> asked_;
};

}  // namespace multiraft::host
