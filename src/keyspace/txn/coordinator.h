#pragma once
// Takes a transaction across ranges from its first attempt to its response.

#include <memory>

#include "keyspace/range_caller.h"
#include "keyspace/txn/attempt.h"

namespace multiraft::keyspace {

void run_plan(RangeCaller& ranges, const Caller& caller, std::shared_ptr<Plan> plan,
              RangeCaller::Done done);

}  // namespace multiraft::keyspace
