#pragma once
// The one rule for repeating a request, or a part of one, that has not reached its range.

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/backoff.h"
#include "env/clock.h"

namespace multiraft::keyspace {

/// Ranges split, merge and move, and the index here follows a moment later. So the first pauses are
/// short. They double, and the attempts end when the patience is used up. One per request.
class Retry {
 public:
  static constexpr int64_t kPatienceNs = 5 * env::kSecond;
  static constexpr int64_t kFirstPauseNs = env::kMillisecond;
  static constexpr int64_t kLongestPauseNs = 250 * env::kMillisecond;

  explicit Retry(int64_t patience_ns = kPatienceNs) : patience_ns_(patience_ns) {}

  /// True while another attempt may begin. The first call starts the time, so a request that
  /// succeeds at once never reads the clock.
  bool has_time(env::MonotonicTime now) {
    if (!deadline_) deadline_ = now + patience_ns_;
    return now < *deadline_ && now < limit_;
  }
  /// No attempt begins from this time on, whatever the progress.
  void limit_to(env::MonotonicTime time) { limit_ = std::min(limit_, time); }
  /// Call this after a failure: the pause before the next attempt, or nullopt to give up.
  std::optional<int64_t> next_pause_ns(env::MonotonicTime now) {
    if (!has_time(now)) return std::nullopt;
    const int64_t pause_ns = backoff_.next_ns();
    return now + pause_ns < limit_ ? std::optional(pause_ns) : std::nullopt;
  }
  /// A part has succeeded: the next one gets all the patience again.
  void progress() {
    backoff_.reset();
    deadline_.reset();
  }

 private:
  int64_t patience_ns_;
  Backoff backoff_{kFirstPauseNs, kLongestPauseNs};
  std::optional<env::MonotonicTime> deadline_;
  env::MonotonicTime limit_{INT64_MAX};
};

}  // namespace multiraft::keyspace
