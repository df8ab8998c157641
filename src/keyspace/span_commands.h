#pragma once
// Sends commands that may be repeated, those of pins and of write fences, to the ranges of a span.

#include <functional>
#include <vector>

#include "keyspace/range_caller.h"

namespace multiraft::keyspace {

struct SpanCommand {
  RangeRequest request;  ///< Of the kind kPin or kFence.
  bool is_sent_after_failure = false;
  int attempts = 0;
};

using OnSpanCommand = std::function<void(const RangeRequest&)>;

/// The parts of a span that lie in one range each, as far as this node knows.
std::vector<service::ScanQuery> divide_by_ranges(const service::RangeDirectory& directory,
                                                 const std::string& start, const std::string& end);

/// Executes each command in all ranges that have its keys by then, many at a time. The answer is
/// kApplied, the first other result, or the first error, which is never kUnknownOutcome. The last
/// command is sent first. `on_send` sees each one before it is sent.
void send_span_commands(RangeCaller& ranges, const Caller& caller,
                        std::vector<SpanCommand> commands, Router::Done<kv::ResultCode> done,
                        OnSpanCommand on_send = nullptr);

}  // namespace multiraft::keyspace
