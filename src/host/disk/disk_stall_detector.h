#pragma once
// Detects that the disk under a worker's log hangs (trap 37): a write or a read has been running
// for an election timeout. Begin and end of a stall are reported once each. A log that waits for no
// disk cannot detect this, and need not: nobody waits for it, and reads come from memory.
//
// Used on the worker's thread; since() may be called from any thread.

#include <atomic>
#include <cstdint>
#include <optional>

#include "env/clock.h"

namespace multiraft::host {

class DiskStallDetector {
 public:
  enum class Change : uint8_t { kNone, kBegan, kEnded };
  static constexpr int64_t kOverloadFactor = 5;

  explicit DiskStallDetector(int64_t limit_ns) : limit_ns_(limit_ns) {}

  /// `oldest`: when the oldest unfinished write or read was submitted. When that one completes the
  /// stall is over, even if the next one hangs again.
  Change update(std::optional<env::MonotonicTime> oldest, env::MonotonicTime now);
  /// Operations are slow for a reason other than the disk, which the next leader would suffer too.
  /// For a short while, they must last kOverloadFactor times as long to count as a stall.
  void note_overload(env::MonotonicTime now) { overloaded_until_ = now + 2 * limit_ns_; }
  bool stalled() const { return stalled_; }
  uint64_t count() const { return count_; }
  /// Duration of the current stall so far, or of the last one.
  int64_t lasted_ns() const { return lasted_ns_; }

  /// When the operation that hangs was submitted, if there is a stall. Any thread.
  std::optional<env::MonotonicTime> since() const;

 private:
  const int64_t limit_ns_;
  env::MonotonicTime overloaded_until_;
  bool stalled_ = false;
  uint64_t count_ = 0;
  int64_t lasted_ns_ = 0;
  std::atomic<int64_t> since_ns_{0};  ///< 0: no stall.
};

}  // namespace multiraft::host
