#pragma once
// A boundary between the next entry of a log and its tail (kv/append.h) would stop the log. The
// append that finds such a boundary removes it.

#include <functional>
#include <string>

#include "keyspace/range_caller.h"

namespace multiraft::keyspace {

/// Calls `send` for a transaction that appends to `prefix`, and again after each merge.
void append_across_boundaries(Router& router, RangeCaller& ranges, admission::Account account,
                              std::string prefix, std::function<void(RangeCaller::Done)> send,
                              RangeCaller::Done done);

}  // namespace multiraft::keyspace
