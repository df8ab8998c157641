#pragma once
// What a coordinator does without locks and log entries: it evaluates a transaction, or only its
// comparisons, and waits for its turn.

#include <memory>
#include <optional>

#include "keyspace/range_caller.h"
#include "keyspace/txn/attempt.h"

namespace multiraft::keyspace {

/// It gets an error or an outcome; nullopt if only an attempt with locks can tell.
using Evaluated = Callback<void(std::optional<RangeReply>)>;

/// Executes a transaction without writes.
void execute_reads(RangeCaller& ranges, const std::shared_ptr<const Plan>& plan, Evaluated done);
/// For a transaction whose `otherwise` has no writes: its outcome if its comparisons fail.
void confirm_failure(RangeCaller& ranges, const std::shared_ptr<const Plan>& plan, Evaluated done);
/// The same for one without `otherwise`, as far as the nearest replicas show it. It also waits for
/// the locks that they have on the compared keys.
void look_for_failure(RangeCaller& ranges, const std::shared_ptr<const Plan>& plan, Evaluated done);

/// How a reservation differs from the locks that the transaction would take.
struct TurnModes {
  Piece unlocked;              ///< Its writes of these keys take no locks, and share their turn.
  bool excludes_adds = false;  ///< Its other adds need their counters for themselves.
};

/// Queues for the transaction's keys within the piece. `done` gets the id of a reservation that
/// lasts for one attempt; 0 if there is none.
void reserve_piece(RangeCaller& ranges, const Plan& plan, const Piece& piece,
                   const TurnModes& modes, Callback<void(uint64_t)> done);

}  // namespace multiraft::keyspace
