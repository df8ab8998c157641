#pragma once
// Says which requests a group may have forgotten (docs/adr/0049-idempotency-horizon.md).
//
// Every attempt of a request carries the same time, Stamp::first_attempt. The group stores the
// request with a time that is at least as late, and raises its horizon to that time when it forgets
// the request. So a retry finds either its first attempt, or a horizon that covers its own time.
// This holds whichever clock the time came from. A wrong clock can only cause refusals.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/types.h"

namespace multiraft::kv {

/// Replicated state. `now` is always the time in the entry that is being applied.
class Horizon {
 public:
  /// A time that is further ahead is refused, because it would raise the horizon beyond the times
  /// of other clients.
  static constexpr uint64_t kAheadMsMax = 2'000;
  /// A stored time that is further ahead shows that the clock of the cluster was set back. It is
  /// ignored until the clock gets there again, or else the group would refuse everything until
  /// then.
  static constexpr uint64_t kSetBackMsMin = 60'000;

  /// The contents of its row, after the ValueHead. They read as an Execution without a time.
  std::string encode() const;
  static std::optional<Horizon> decode(std::string_view value);

  /// True if a request with this time is certainly new unless the group remembers it.
  bool admits(WallTime first_attempt, WallTime now) const;
  /// A time that is admitted.
  WallTime fresh_time(WallTime now) const;

  /// Call this first for each command, so that a clock that was set back is noticed.
  void notice_clock(WallTime now);
  /// The group forgets a request that was stored with this time.
  void forget(WallTime time, WallTime now);
  /// A piece of a backup is loaded. Backups bring no idempotency keys, so the first piece of each
  /// restore counts as forgetting everything.
  void note_load(Revision floor, WallTime now);
  /// The highest floor of a stamped load so far.
  Revision loaded_floor() const { return loaded_floor_; }
  /// Adds what a neighbour has forgotten.
  void merge(const Horizon& other);

  friend bool operator==(const Horizon&, const Horizon&) = default;

 private:
  WallTime effective(WallTime now) const;

  WallTime through_;
  WallTime future_;  ///< The latest forgotten time that was far ahead of the clock.
  Revision loaded_floor_;
};

}  // namespace multiraft::kv
