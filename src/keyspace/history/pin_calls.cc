#include "keyspace/history/pin_calls.h"

#include <utility>

namespace multiraft::keyspace {

std::vector<kv::PinCommand> for_each_range(const service::RangeDirectory& directory,
                                           const kv::PinCommand& command) {
  std::vector<kv::PinCommand> parts;
  for (service::ScanQuery& keys : divide_by_ranges(directory, command.pin.start, command.pin.end)) {
    kv::Pin& pin = parts.emplace_back(command).pin;
    pin.start = std::move(keys.start);
    pin.end = std::move(keys.end);
  }
  return parts;
}

void send_pin_commands(RangeCaller& ranges, const Caller& caller,
                       std::vector<kv::PinCommand> commands, Router::Done<kv::ResultCode> done,
                       OnSpanCommand on_send) {
  std::vector<SpanCommand> requests;
  for (kv::PinCommand& command : commands) {
    const bool frees =
        command.action == kv::PinCommand::Action::kDrop ||
        command.action == kv::PinCommand::Action::kAdvanceShare ||
        (command.action == kv::PinCommand::Action::kAdvance && command.pin.is_feed());
    requests.push_back({{.kind = RangeRequest::Kind::kPin,
                         .command = kv::encode_pin_command(command),
                         .span = {std::move(command.pin.start), std::move(command.pin.end)}},
                        frees});
  }
  send_span_commands(ranges, caller, std::move(requests), std::move(done), std::move(on_send));
}

void read_pinned(RangeCaller& ranges, const Caller& caller, RangeRequest request,
                 RangeCaller::Done done) {
  request.options.consistency = service::Consistency::kLocal;
  RangeRequest confirmed = request;
  confirmed.options.consistency = service::Consistency::kLinearizable;
  // A replica that lags may also have outdated boundaries, so those are not waited for here.
  const auto repeat =
      caller.forwarded ? RangeCaller::Repeat::kNothing : RangeCaller::Repeat::kUnreached;
  ranges.call(
      caller, std::move(request), repeat,
      [&ranges, caller, confirmed = std::move(confirmed),
       done = std::move(done)](RangeReply reply) mutable {
        const bool may_lag = !reply.is_ok() && (reply.error().reason == service::kSnapshotExpired ||
                                                reply.error().reason == service::kRangeMoved);
        if (!may_lag) return done(std::move(reply));
        ranges.call(caller, std::move(confirmed), RangeCaller::repeat_for(caller), std::move(done));
      });
}

}  // namespace multiraft::keyspace
