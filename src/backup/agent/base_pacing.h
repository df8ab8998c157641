#pragma once
// Keeps a lasting fault from being answered with one full copy of the cluster after another.

#include <algorithm>
#include <cstdint>

#include "base/backoff.h"
#include "env/clock.h"

namespace multiraft::agent {

/// No I/O. It outlasts the turns of an agent.
class BasePacing {
 public:
  enum class Reason : uint8_t { kSchedule, kRepair, kRequest };
  enum class Outcome : uint8_t { kSaved, kFailedBeforeRanges, kFailed };

  explicit BasePacing(int64_t base_every_ns)
      : pause_ns_max_(std::min(base_every_ns, 6 * 3'600 * env::kSecond)) {}

  bool allows(Reason reason, env::MonotonicTime now) const {
    return reason == Reason::kRequest || (reason == Reason::kSchedule && is_saved_) ||
           now >= not_before_;
  }

  /// Returns the pause before the next attempt.
  int64_t note(Reason reason, Outcome outcome, env::MonotonicTime began, env::MonotonicTime now) {
    if (is_saved_ && (reason != Reason::kRepair || began >= calm_at_)) uploads_ = 0;
    is_saved_ = outcome == Outcome::kSaved;
    const int64_t took_ns = now - began;
    int64_t pause_ns = 0;
    if (outcome == Outcome::kFailedBeforeRanges) {
      pause_ns = std::max(quick_pauses_.next_ns(), took_ns);
    } else {
      quick_pauses_.reset();
      // The pause grows fourfold with each upload that has not lasted.
      const Backoff pauses(std::max(5 * env::kSecond, took_ns / 4), pause_ns_max_);
      if (!is_saved_) pause_ns = pauses.after_ns(2 * uploads_);
      if (is_saved_ && uploads_ > 1)
        pause_ns = std::min(pauses.after_ns(2 * uploads_ - 4), kCalmNs);
      ++uploads_;
    }
    pause_ns = std::min(pause_ns, pause_ns_max_);
    not_before_ = now + pause_ns;
    calm_at_ = now + kCalmNs;
    return pause_ns;
  }

 private:
  /// A base that needs a repair only after this time has lasted.
  static constexpr int64_t kCalmNs = 600 * env::kSecond;

  const int64_t pause_ns_max_;
  Backoff quick_pauses_{env::kSecond, 300 * env::kSecond};
  uint32_t uploads_ = 0;  ///< Since the last base that has lasted.
  bool is_saved_ = false;
  env::MonotonicTime not_before_;
  env::MonotonicTime calm_at_;
};

}  // namespace multiraft::agent
