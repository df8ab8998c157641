#pragma once
// Evaluates a transaction, or only its comparisons, without locks and log entries.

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

}  // namespace multiraft::keyspace
