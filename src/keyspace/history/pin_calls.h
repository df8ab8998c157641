#pragma once
// Sends pin commands to the ranges of a span, and reads what pins have kept.

#include <optional>
#include <string_view>
#include <vector>

#include "keyspace/range_caller.h"
#include "keyspace/span_commands.h"
#include "kv/pins/pin_command.h"

namespace multiraft::keyspace {

/// One command for each range that has keys of its pin, as far as this node knows.
std::vector<kv::PinCommand> for_each_range(const service::RangeDirectory& directory,
                                           const kv::PinCommand& command);

/// Executes each command in all ranges that have its keys by then, many at a time. The answer is
/// kApplied, or the first other result. After that or an error, which is never kUnknownOutcome, the
/// remaining commands are sent only if they drop or acknowledge.
void send_pin_commands(RangeCaller& ranges, const Caller& caller,
                       std::vector<kv::PinCommand> commands, Router::Done<kv::ResultCode> done,
                       OnSpanCommand on_send = nullptr);

/// Reads what a pin has kept. Any replica that has the pin can serve it, but only a linearizable
/// read may report that the pin is gone.
void read_pinned(RangeCaller& ranges, const Caller& caller, RangeRequest request,
                 RangeCaller::Done done);

}  // namespace multiraft::keyspace
