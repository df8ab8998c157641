#pragma once
// Measures how long a follower needs to apply what its leader has committed.
//
// The measure is time, because a number of entries says nothing about how long a read would wait.
// It uses the commit index of the leader. The follower's own commit index ends with its log, so a
// follower that receives nothing would seem to be current.

#include <algorithm>
#include <cstdint>

#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// It follows one announced index at a time. No I/O, no clock.
class LagGauge {
 public:
  /// The leader has committed everything up to `committed`.
  void announced(env::MonotonicTime now, LogIndex committed, LogIndex applied) {
    if (is_reached_at(applied)) reached(now);
    if (awaited_) return;
    if (committed <= applied) {
      last_ns_ = 0;
      return;
    }
    awaited_ = committed;
    since_ = now;
  }
  bool is_reached_at(LogIndex applied) const { return awaited_ && awaited_ <= applied; }
  /// Call this once is_reached_at() holds.
  void reached(env::MonotonicTime now) {
    last_ns_ = now - since_;
    awaited_ = LogIndex();
    since_ = now;
  }
  /// A follower that is always behind must not seem current whenever it reaches one index. So the
  /// last result counts until there is a new one, or for `memory_ns` if the leader announces
  /// nothing.
  int64_t lag_ns(env::MonotonicTime now, int64_t memory_ns) const {
    if (awaited_) return std::max(last_ns_, now - since_);
    return now - since_ < memory_ns ? last_ns_ : 0;
  }

 private:
  LogIndex awaited_;          ///< 0: none.
  env::MonotonicTime since_;  ///< When it was announced, or when the last one was reached.
  int64_t last_ns_ = 0;
};

}  // namespace multiraft::host
