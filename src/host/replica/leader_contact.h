#pragma once
// Estimates how current the state of a replica is, from what its leader has said.
//
//   leader    "committed up to 40" ---- commits 41, 42 ----
//   member         heard at t ---- has applied 40: it has everything that was committed at t
//
// This uses ordinary heartbeats, so a read with bounded staleness costs no message and also works
// while there is no leader. Heartbeats carry the commit index at the time they were sent. A leader
// that was cut off and has not noticed may not know the newest writes.

#include <cstdint>
#include <optional>

#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// On the thread of the replica's worker.
class LeaderContact {
 public:
  static constexpr env::MonotonicTime kNever{INT64_MIN};

  /// At `when` the leader had committed everything up to `committed`, or more.
  void heard(env::MonotonicTime when, LogIndex committed, LogIndex applied) {
    settle(applied);
    if (when <= current_at_ || when <= ignored_until_) return;
    // Track one index at a time: under load the newest commit index is always a little ahead of
    // what is applied.
    if (!waiting_for_) {
      waiting_for_ = committed;
      waits_since_ = when;
      settle(applied);
    }
  }
  /// A heartbeat has announced `committed`, and this member has the entries up to `received`.
  void note_received(env::MonotonicTime when, LogIndex committed, LogIndex received) {
    if (committed <= received || when <= ignored_until_) return gap_.reset();
    if (!gap_ || gap_->received != received) gap_ = {received, when, when};
    gap_->until = when;
  }
  /// For how long the leader has announced entries without this member receiving any of them.
  int64_t starved_ns(LogIndex received) const {
    return gap_ && gap_->received == received ? gap_->until - gap_->since : 0;
  }
  /// The process was paused: messages processed until `until` may have waited that long. A
  /// pause that is already known has no effect.
  void stood_still(env::MonotonicTime until) {
    if (until <= ignored_until_) return;
    ignored_until_ = until;
    current_at_ = kNever;
    waiting_for_ = LogIndex();
    gap_.reset();
  }
  /// Everything that was committed at the returned time is part of the state at `applied`.
  env::MonotonicTime current_at(LogIndex applied) {
    settle(applied);
    return current_at_;
  }

 private:
  struct Gap {
    LogIndex received;
    env::MonotonicTime since, until;
  };

  void settle(LogIndex applied) {
    if (!waiting_for_ || waiting_for_ > applied) return;
    current_at_ = waits_since_;
    waiting_for_ = LogIndex();
  }

  env::MonotonicTime current_at_ = kNever;
  env::MonotonicTime ignored_until_ = kNever;
  LogIndex waiting_for_;  ///< 0: none.
  env::MonotonicTime waits_since_;
  std::optional<Gap> gap_;
};

}  // namespace multiraft::host
