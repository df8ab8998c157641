#include "keyspace/history/pin_calls.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/cluster_version.h"
#include "base/coverage.h"
#include "base/small_limits.h"
#include "base/upgrade_advice.h"
#include "keyspace/history/cut_round.h"

namespace multiraft::keyspace {
namespace {

constexpr size_t kPinCommandsAtOnce = 128;

class PinSender : public std::enable_shared_from_this<PinSender> {
 public:
  PinSender(RangeCaller& ranges, const Caller& caller, std::vector<kv::PinCommand> commands,
            Router::Done<kv::ResultCode> done)
      : ranges_(ranges),
        caller_(service::authorized(caller)),
        open_(std::move(commands)),
        done_(std::move(done)) {
    caller_.forwarded = false;  // The ranges of a span have no common node to redirect to.
  }

  void send_open() {
    if (std::exchange(is_sending_, true)) return;
    while (!open_.empty() && under_way_ < limit_of("pin commands", kPinCommandsAtOnce)) {
      kv::PinCommand command = std::move(open_.back());
      open_.pop_back();
      const bool frees =
          command.action == kv::PinCommand::Action::kDrop ||
          (command.action == kv::PinCommand::Action::kAdvance && command.pin.is_feed());
      if (!failure_ || frees) send(std::move(command));
    }
    is_sending_ = false;
    if (under_way_ > 0) return;
    done_(std::move(failure_).value_or(Routed<kv::ResultCode>{{kv::ResultCode::kApplied}}));
  }

 private:
  void send(kv::PinCommand command) {
    ++under_way_;
    RangeRequest request{.kind = RangeRequest::Kind::kPin,
                         .command = kv::encode_pin_command(command),
                         .span = {command.pin.start, command.pin.end}};
    ranges_.call(
        caller_, std::move(request), RangeCaller::Repeat::kAll,
        [self = shared_from_this(), command = std::move(command)](RangeReply reply) mutable {
          self->take(std::move(command), std::move(reply));
          --self->under_way_;
          self->send_open();
        });
  }

  void take(kv::PinCommand command, RangeReply reply) {
    if (reply.is_ok() && !reply.border.empty()) {
      MR_COVERAGE("pins: a command follows a split");
      command.pin.start = std::move(reply.border);
      open_.push_back(std::move(command));
    }
    if (failure_) return;
    if (!reply.is_ok()) {
      service::Error error = reply.error();
      // Every pin command may be repeated, so its caller need not know whether it was applied.
      if (error.code == StatusCode::kUnknownOutcome) error.code = StatusCode::kUnavailable;
      failure_ = {{std::move(error)}, std::move(reply.range)};
    } else if (outcome_of(reply).code != kv::ResultCode::kApplied) {
      failure_ = {{outcome_of(reply).code}, std::move(reply.range)};
    }
  }

  RangeCaller& ranges_;
  Caller caller_;
  std::vector<kv::PinCommand> open_;
  Router::Done<kv::ResultCode> done_;
  size_t under_way_ = 0;
  bool is_sending_ = false;
  std::optional<Routed<kv::ResultCode>> failure_;
};

}  // namespace

std::optional<service::Error> pins_upgrade_error(const Peers& peers) {
  if (has_feature(peers.cluster_version(), Feature::kPins)) return std::nullopt;
  return service::Error{StatusCode::kUnsupported,
                        "snapshots, feeds and checkpoints need cluster version " +
                            std::to_string(version_of(Feature::kPins)) +
                            ", and the cluster is at " + std::to_string(peers.cluster_version()) +
                            MR_UPGRADE_ADVICE};
}

std::vector<kv::PinCommand> for_each_range(const service::RangeDirectory& directory,
                                           const kv::PinCommand& command) {
  std::vector<kv::PinCommand> parts{command};
  for (const service::KeyRange& range :
       ranges_of_span(directory, command.pin.start, command.pin.end)) {
    if (range.start <= parts.back().pin.start || !command.pin.contains(range.start)) continue;
    parts.back().pin.end = range.start;
    parts.emplace_back(command).pin.start = range.start;
  }
  return parts;
}

void send_pin_commands(RangeCaller& ranges, const Caller& caller,
                       std::vector<kv::PinCommand> commands, Router::Done<kv::ResultCode> done) {
  std::make_shared<PinSender>(ranges, caller, std::move(commands), std::move(done))->send_open();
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
