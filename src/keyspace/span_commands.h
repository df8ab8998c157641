#pragma once
// Sends commands that may be repeated, those of pins and of write fences, to the ranges of a span.

#include <vector>

#include "keyspace/range_caller.h"

namespace multiraft::keyspace {

struct SpanCommand {
  RangeRequest request;  ///< Of the kind kPin or kFence.
  bool is_sent_after_failure = false;
};

/// The parts of a span that lie in one range each, as far as this node knows.
std::vector<service::ScanQuery> divide_by_ranges(const service::RangeDirectory& directory,
                                                 const std::string& start, const std::string& end);

/// Executes each command in all ranges that have its keys by then, many at a time. The answer is
/// kApplied, the first other result, or the first error, which is never kUnknownOutcome.
void send_span_commands(RangeCaller& ranges, const Caller& caller,
                        std::vector<SpanCommand> commands, Router::Done<kv::ResultCode> done);

}  // namespace multiraft::keyspace
