#pragma once
// Sending steps, and the end of a transaction, which is the same for coordinator and sweeper.

#include <memory>
#include <vector>

#include "keyspace/range_caller.h"
#include "kv/txn/step.h"

namespace multiraft::keyspace {

/// Takes a step to the range of its key. A refusal because keys have moved comes back, and so does
/// kUnknownOutcome: the sender decides what to repeat.
void send_step(RangeCaller& ranges, const admission::Account& account, std::string_view key,
               SharedBytes step, RangeCaller::Done done, uint64_t reservation = 0);
/// Like send_step(), but repeats the step after any error, within the router's patience. The
/// step is background work, because it frees locks whether or not a client still waits.
void deliver_step(RangeCaller& ranges, const kv::Step& step, RangeCaller::Done done);

/// True if this node hears from too few members of the range for a majority.
bool is_majority_silent(const RangeCaller& ranges, GroupId range);

/// True if the step that got this error may have been applied.
bool leaves_doubt(const service::Error& error);

/// Finishes the parts of a committed transaction, and then forgets it. What fails is left to the
/// sweeper. `done` comes in any case. `kept` is released once the parts are finished.
void complete(RangeCaller& ranges, kv::TxnId id, kv::Decision decision, Task done,
              std::shared_ptr<const void> kept = nullptr);
/// Drops the locks in these spans of a transaction that can never commit.
void drop_locks(RangeCaller& ranges, kv::TxnId id, std::vector<kv::TxnPart> locks, Task done);

/// Asks the home to abort, and does what the answer says: completes the transaction if it has
/// committed, and otherwise drops its locks in these spans. `found` gets the home's answer at once,
/// and may be null.
void settle(RangeCaller& ranges, kv::TxnId id, std::vector<kv::TxnPart> locks,
            Callback<void(const RangeReply&)> found, Task done);

}  // namespace multiraft::keyspace
