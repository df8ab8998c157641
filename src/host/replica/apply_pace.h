#pragma once
// Decides when a follower applies what is committed (docs/adr/0045-followers-do-less.md).
//
// Applying ten entries together costs little more than applying one. So a busy follower whose state
// nobody waits for is *patient*: it lets committed entries wait in its log, and applies them in a
// sweep about once per heartbeat interval. Every other replica applies at once.

#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/limits.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// No I/O, no clock.
class ApplyPace {
 public:
  /// With fewer appends per tick there is nothing to save.
  static constexpr uint32_t kBusyAppends = 2;
  /// Each end of the patience may cost messages, so a short gap in the writes is none.
  static constexpr uint32_t kQuietTicks = 3;
  /// A reader is likely to come again.
  static constexpr uint32_t kHurryTicks = 10;
  /// A sweep delays the other work of its worker, and needs its entries in the cache of the log.
  static constexpr size_t kSweepBytes = 64 * limits::kKiB;

  bool patient() const { return patient_; }
  /// True if committed entries wait for the next sweep.
  bool defers(LogIndex applied) const { return patient_ && applied >= due_; }

  /// Entries have come from the leader.
  void appended(size_t bytes, LogIndex committed) {
    ++appends_;
    bytes_ += bytes;
    if (bytes_ >= kSweepBytes) sweep(committed);
  }
  /// Everything up to `committed` is to be applied now.
  void sweep(LogIndex committed) {
    due_ = committed;
    bytes_ = 0;
    swept_ = true;
  }
  /// Somebody waits for the state, or may soon.
  void hurry() {
    patient_ = false;
    hurry_ticks_ = kHurryTicks;
  }
  /// `is_awaited()` is only called if the answer matters.
  template <class IsAwaited>
  void tick(LogIndex committed, const IsAwaited& is_awaited) {
    if (!swept_ || !patient_) sweep(committed);
    swept_ = false;
    if (hurry_ticks_ > 0) --hurry_ticks_;
    const uint32_t appends = std::exchange(appends_, 0);
    quiet_ticks_ = patient_ && appends == 0 ? quiet_ticks_ + 1 : 0;
    const bool busy = patient_ ? quiet_ticks_ < kQuietTicks : appends >= kBusyAppends;
    patient_ = busy && hurry_ticks_ == 0 && !is_awaited();
  }

 private:
  LogIndex due_;
  size_t bytes_ = 0;      ///< Since the last sweep.
  uint32_t appends_ = 0;  ///< Since the last tick.
  uint32_t quiet_ticks_ = 0;
  uint32_t hurry_ticks_ = 0;
  bool swept_ = false;  ///< Since the last tick.
  bool patient_ = false;
};

}  // namespace multiraft::host
