#pragma once
// Tracks what one replica has written to its log and how much of it is durable. It numbers the
// appends, holds back the responses that must wait for them, and knows the hard state in the log.

#include <cstdint>
#include <list>
#include <optional>
#include <vector>

#include "raft/types.h"

namespace multiraft::host {

/// Appends are numbered from 1 and become durable in that order. No I/O, no clock.
class AppendTracker {
 public:
  /// At start: the hard state in the log and that of the core. Only the commit index may differ.
  void recovered(const raft::HardState& in_log, const raft::HardState& of_core) {
    in_log_ = in_log;
    of_core_ = of_core;
  }

  /// Returns the number of a new append that is on its way to the disk.
  uint64_t staged() { return ++staged_; }
  /// This append and all before it are durable. Returns the responses that waited for them.
  std::vector<raft::Message> durable(uint64_t append);
  bool all_durable() const { return staged_ == durable_; }
  /// True if every append is durable and no response waits.
  bool idle() const { return all_durable() && held_back_.empty(); }
  /// For responses without an append of their own: what they assert may not be durable yet. If so,
  /// returns nothing, and durable() returns them later; else returns all of them.
  std::vector<raft::Message> hold_back(std::vector<raft::Message> responses);

  /// The core's current hard state, which the log may not have yet.
  const raft::HardState& hard_state() const { return of_core_; }
  void set_hard_state(const raft::HardState& state) { of_core_ = state; }
  /// The hard state that the next log record must carry, if any. Counts as written from now on.
  std::optional<raft::HardState> take_unwritten();
  /// The same, but only term and vote are new; the commit index stays the one in the log.
  std::optional<raft::HardState> take_unwritten_vote();

 private:
  struct HeldBack {
    uint64_t behind = 0;  ///< Waits for this append.
    std::vector<raft::Message> responses;
  };

  uint64_t staged_ = 0;
  uint64_t durable_ = 0;
  std::list<HeldBack> held_back_;  ///< No deque: that takes 600 bytes while it is empty.
  raft::HardState of_core_;
  raft::HardState in_log_;
};

}  // namespace multiraft::host
