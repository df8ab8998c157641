#pragma once
// Lets writes that nobody waits for share the messages and the sync of their group's next write.

#include <cstddef>
#include <cstdint>
#include <utility>

#include "env/clock.h"

namespace multiraft::host {

/// No I/O, no clock.
class Linger {
 public:
  /// A write lingers for one to two of these intervals. All groups of a node end their waits at the
  /// same moments, so that the remaining writes still share a sync.
  static constexpr int64_t kIntervalNs = 2 * env::kMillisecond;
  /// If the worker has fewer writes in progress, the next one is unlikely to come in time.
  static constexpr size_t kFromWrites = 8;

  enum class Verdict : uint8_t { kPropose, kWait, kStartTimer };

  /// A reader at any member may be waiting for the writes, which the leader cannot see.
  void note_read() { was_read_ = true; }
  /// `may_linger` is about all writes that are waiting.
  Verdict judge(bool may_linger, env::MonotonicTime now) {
    const bool is_waiting = until_ != env::MonotonicTime();
    if (!may_linger || std::exchange(was_read_, false) || (is_waiting && now >= until_)) {
      until_ = {};
      return Verdict::kPropose;
    }
    if (is_waiting) return Verdict::kWait;
    until_ = now + (2 * kIntervalNs - now.ns % kIntervalNs);
    return Verdict::kStartTimer;
  }
  env::MonotonicTime until() const { return until_; }

 private:
  env::MonotonicTime until_;
  bool was_read_ = false;
};

}  // namespace multiraft::host
