#pragma once
// Limits how much one turn of a worker proposes, so that one busy group does not delay all others.
// What is left waits for the next turn, and groups take turns. engine_lane.h limits how much is
// applied.

#include <algorithm>
#include <cstddef>

#include "base/limits.h"

namespace multiraft::host {

/// Measured in bytes of commands. On the worker's thread only.
class TurnBudget {
 public:
  void begin_turn() { *this = TurnBudget(); }
  /// How much a group may still propose in this turn.
  size_t proposals() const {
    return std::min(proposals_, limits::kProposalBytesPerGroupAndTurnMax);
  }
  /// Subtracts a proposal, which may exceed the budget if it is a single write.
  void proposed(size_t bytes) { proposals_ -= std::min(proposals_, bytes); }

 private:
  size_t proposals_ = limits::kProposalBytesPerTurnMax;
};

}  // namespace multiraft::host
