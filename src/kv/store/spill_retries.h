#pragma once
// Decides when a store's command runs again after the disk had no room for its files. Applying it
// in memory instead could exhaust the memory of every replica, also after a restart.

#include <cstdint>
#include <utility>

#include "base/backoff.h"
#include "multiraft/status.h"

namespace multiraft::kv {

/// For one command. Times come from a monotonic clock.
class SpillRetries {
 public:
  /// The first retry starts at once, because it may keep more changes in memory and so may need no
  /// files. Later ones wait, because each attempt fills the disk again.
  void note_failure(Status cause, uint64_t now_ns) {
    cause_ = std::move(cause);
    const int64_t pause_ns = failures_++ == 0 ? 0 : pauses_.next_ns();
    next_attempt_ns_ = now_ns + static_cast<uint64_t>(pause_ns);
  }
  bool is_due(uint64_t now_ns) const { return now_ns >= next_attempt_ns_; }
  bool has_failed() const { return failures_ > 0; }
  /// For StateMachine::Prefetch. The first failures are not reported, because the node often frees
  /// enough space within a second.
  Status obstacle() const {
    if (failures_ <= kFailuresUnreported) return Status::ok();
    return {cause_.code(), "a large command cannot be applied (" + cause_.message() +
                               "); free disk space or other resources, and the store continues"};
  }

 private:
  static constexpr uint64_t kFailuresUnreported = 3;
  static constexpr int64_t kFirstPauseNs = 250'000'000;
  static constexpr int64_t kLongestPauseNs = 15'000'000'000;

  Backoff pauses_{kFirstPauseNs, kLongestPauseNs};
  Status cause_;
  uint64_t failures_ = 0;
  uint64_t next_attempt_ns_ = 0;
};

}  // namespace multiraft::kv
