#include "keyspace/span_commands.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/coverage.h"
#include "base/small_limits.h"
#include "base/span.h"
#include "keyspace/history/cut_round.h"

namespace multiraft::keyspace {
namespace {

/// Each command wakes a range, so no more are in flight than it takes to fill a round trip.
constexpr size_t kNearbySpanCommands = 256;
constexpr size_t kSpanCommandsAtOnce = 4'096;
constexpr int64_t kRoundTripNsPerCommand = 50'000;
constexpr int64_t kWindowLookNs = 50 * env::kMillisecond;
constexpr size_t kCommandsGainedPerLook = 32;
/// A range that fails for a moment must not waste the work in thousands of others.
constexpr int kAttemptsAmongMany = 3;
/// A full queue refuses at once, and needs time to drain.
constexpr int kAttemptsUnderOverload = 20;
constexpr int64_t kRepeatPauseNs = 250 * env::kMillisecond;

class SpanSender : public std::enable_shared_from_this<SpanSender> {
 public:
  SpanSender(RangeCaller& ranges, const Caller& caller, std::vector<SpanCommand> commands,
             Router::Done<kv::ResultCode> done, OnSpanCommand on_send)
      : ranges_(ranges),
        caller_(service::authorized(caller)),
        open_(std::move(commands)),
        done_(std::move(done)),
        on_send_(std::move(on_send)) {
    if (is_large_) ++ranges_.large_sweeps;
    caller_.forwarded = false;  // The ranges of a span have no common node to redirect to.
  }

  void start() {
    if (is_large_) adapt_window_later();
    send_open();
  }

 private:
  /// Busy nodes have long round trips too. A larger window would then keep more ranges awake, whose
  /// heartbeats make the nodes busier still. So the window shrinks while this worker is late.
  void adapt_window_later() {
    const env::MonotonicTime late_at = ranges_.clock.now() + kWindowLookNs * 3 / 2;
    ranges_.later(kWindowLookNs, [self = shared_from_this(), late_at] {
      if (self->open_.empty() || self->ranges_.is_stopped()) return;
      const size_t wanted = self->ranges_.clock.now() > late_at
                                ? std::max(self->window_ / 2, kNearbySpanCommands)
                                : self->window_ + kCommandsGainedPerLook;
      self->window_ = std::min(wanted, self->window_max_);
      self->adapt_window_later();
    });
  }

  void send_open() {
    if (std::exchange(is_sending_, true)) return;
    // The window is refilled by halves, so that the commands for one node can share a call.
    const size_t window = is_large_ ? std::max<size_t>(window_ / ranges_.large_sweeps, 1) : window_;
    const bool has_room = under_way_ <= window / 2;
    while (has_room && !is_paused_ && !open_.empty() && under_way_ < window) {
      SpanCommand command = std::move(open_.back());
      open_.pop_back();
      if (!failure_ || command.is_sent_after_failure) send(std::move(command));
    }
    is_sending_ = false;
    if (under_way_ > 0 || is_paused_) return;
    if (is_large_) --ranges_.large_sweeps;
    done_(std::move(failure_).value_or(Routed<kv::ResultCode>{{kv::ResultCode::kApplied}}));
  }

  void send(SpanCommand command) {
    ++under_way_;
    ++command.attempts;
    if (on_send_) on_send_(command.request);
    RangeRequest request = command.request;
    ranges_.call(
        caller_, std::move(request), RangeCaller::Repeat::kAll,
        [self = shared_from_this(), command = std::move(command)](RangeReply reply) mutable {
          self->take(std::move(command), std::move(reply));
          --self->under_way_;
          self->send_open();
        });
  }

  void take(SpanCommand command, RangeReply reply) {
    if (!failure_ && !reply.is_ok() && may_repeat(command, reply.error())) {
      open_.push_back(std::move(command));
      return pause();
    }
    // The range has executed only the first piece of a fence's writes.
    if (reply.is_ok() && !outcome_of(reply).results.empty()) {
      reply.border = outcome_of(reply).results.front().value.view();
    }
    if (reply.is_ok() && !reply.border.empty()) {
      MR_COVERAGE("pins: a command follows a split");
      command.request.span.start = std::move(reply.border);
      open_.push_back(std::move(command));
    }
    if (failure_) return;
    if (!reply.is_ok()) {
      service::Error error = reply.error();
      // The command may be repeated, so its caller need not know whether it was applied.
      if (error.code == StatusCode::kUnknownOutcome) error.code = StatusCode::kUnavailable;
      failure_ = {{std::move(error)}, std::move(reply.range)};
    } else if (outcome_of(reply).code != kv::ResultCode::kApplied) {
      failure_ = {{outcome_of(reply).code}, std::move(reply.range)};
    }
  }

  bool may_repeat(const SpanCommand& command, const service::Error& error) const {
    if (!is_large_ || caller_.account.has_ended() || ranges_.is_stopped()) return false;
    if (const auto due = caller_.account.due(); due && *due <= ranges_.clock.now()) return false;
    if (error.code == StatusCode::kOverloaded) return command.attempts < kAttemptsUnderOverload;
    return (error.code == StatusCode::kUnavailable || error.code == StatusCode::kUnknownOutcome) &&
           command.attempts < kAttemptsAmongMany;
  }

  void pause() {
    if (std::exchange(is_paused_, true)) return;
    ranges_.later(kRepeatPauseNs, [self = shared_from_this()] {
      self->is_paused_ = false;
      self->send_open();
    });
  }

  RangeCaller& ranges_;
  Caller caller_;
  std::vector<SpanCommand> open_;
  Router::Done<kv::ResultCode> done_;
  const OnSpanCommand on_send_;
  const size_t window_max_ = limit_of(
      "pin commands",
      std::min(kSpanCommandsAtOnce,
               kNearbySpanCommands + static_cast<size_t>(ranges_.peers.time_limit_ns(0, 1) /
                                                         kRoundTripNsPerCommand)));
  size_t window_ = window_max_;
  /// Such senders share one window, so that retries of a slow request do not add to the load.
  const bool is_large_ = open_.size() > kNearbySpanCommands;
  size_t under_way_ = 0;
  bool is_sending_ = false;
  bool is_paused_ = false;
  std::optional<Routed<kv::ResultCode>> failure_;
};

}  // namespace

std::vector<service::ScanQuery> divide_by_ranges(const service::RangeDirectory& directory,
                                                 const std::string& start, const std::string& end) {
  std::vector<service::ScanQuery> parts{{start, end}};
  for (const service::KeyRange& range : ranges_of_span(directory, start, end)) {
    if (range.start <= parts.back().start || !Span(start, end).ends_after(range.start)) continue;
    parts.back().end = range.start;
    parts.push_back({range.start, end});
  }
  return parts;
}

void send_span_commands(RangeCaller& ranges, const Caller& caller,
                        std::vector<SpanCommand> commands, Router::Done<kv::ResultCode> done,
                        OnSpanCommand on_send) {
  std::make_shared<SpanSender>(ranges, caller, std::move(commands), std::move(done),
                               std::move(on_send))
      ->start();
}

}  // namespace multiraft::keyspace
