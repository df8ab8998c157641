#include "keyspace/exactly_once.h"

#include <memory>
#include <string>

#include "base/assert.h"
#include "base/coverage.h"
#include "keyspace/txn/questions.h"

namespace multiraft::keyspace {
namespace {

using Kind = RangeRequest::Kind;

/// A refusal waits this long for the stored response. A group that needs longer is in trouble, and
/// the client should hear the reason.
constexpr int64_t kLookupNs = env::kSecond;

bool has_idempotency_key(const RangeRequest& request) {
  return request.kind == Kind::kWrite ? kv::has_idempotency_key(request.command)
                                      : !request.token.empty();
}

/// These refusals come before the log, and may last for much longer than a client retries.
bool is_lasting_refusal(const service::Error& error) {
  return error.code == StatusCode::kNoSpace || error.reason == service::kRangeTooLarge;
}

/// One write, from its first stamp to its response.
class StampedWrite {
 public:
  StampedWrite(RangeCaller& ranges, Caller caller, RangeRequest request, RangeCaller::Done done)
      : ranges_(ranges),
        caller_(std::move(caller)),
        request_(std::move(request)),
        done_(std::move(done)),
        retry_(ranges.retry_for(caller_.account)) {}

  static void send(std::unique_ptr<StampedWrite> write, kv::WallTime first_attempt) {
    StampedWrite& self = *write;
    RangeRequest& request = self.request_;
    if (request.kind == Kind::kErase) {
      request.stamp = kv::Stamp{first_attempt, request.stamp.value_or(kv::Stamp()).fingerprint};
    } else {
      request.command =
          kv::with_stamp(request.command, {.first_attempt = first_attempt, .keeps_long = true});
    }
    self.ranges_.call(self.caller_, request, RangeCaller::repeat_for(self.caller_),
                      [write = std::move(write)](RangeReply reply) mutable {
                        answered(std::move(write), std::move(reply));
                      });
  }

 private:
  static void answered(std::unique_ptr<StampedWrite> write, RangeReply reply) {
    StampedWrite& self = *write;
    if (!reply.is_ok() && is_lasting_refusal(reply.error()) && self.request_.kind != Kind::kErase) {
      return prefer_stored_response(self.ranges_, self.caller_, self.request_, std::move(reply),
                                    std::move(self.done_));
    }
    const bool is_forgotten = reply.is_ok() && outcome_of(reply).code == kv::ResultCode::kForgotten;
    if (!is_forgotten || self.caller_.first_attempt_ms != 0) {
      return self.done_(without_stamp_results(std::move(reply)));
    }
    // The time is this node's own, and RangeCaller returns this result only if no attempt with that
    // time is in doubt. So the request starts again, with a time that the group accepts.
    MR_COVERAGE("write gets a later stamp");
    const kv::WallTime accepted(outcome_of(reply).revision.value);
    const std::optional<int64_t> pause_ns = self.retry_.next_pause_ns(self.ranges_.clock.now());
    if (!pause_ns) return self.done_(failed_reply(stamp_refused_error()));
    self.ranges_.later(*pause_ns, [write = std::move(write), accepted]() mutable {
      send(std::move(write), accepted);
    });
  }

  RangeCaller& ranges_;
  const Caller caller_;
  RangeRequest request_;
  RangeCaller::Done done_;
  Retry retry_;
};

}  // namespace

service::Error stamp_refused_error() {
  return {StatusCode::kUnavailable,
          "the group forgets idempotency keys faster than this request reaches it: try again"};
}

kv::WallTime first_attempt_of(const Caller& caller, const env::Clock& clock) {
  return caller.first_attempt_ms != 0 ? kv::WallTime(caller.first_attempt_ms) : wall_time_of(clock);
}

RangeReply without_stamp_results(RangeReply reply) {
  if (!reply.is_ok()) return reply;
  const kv::Outcome& outcome = outcome_of(reply);
  if (outcome.code == kv::ResultCode::kForgotten) {
    reply.position.index = {};  // It is a time in this case.
    reply.result = idempotency_key_expired_error();
  } else if (outcome.code == kv::ResultCode::kResponseDropped) {
    const std::string branch = outcome.succeeded ? "held" : "did not hold";
    reply.result = service::Error{
        StatusCode::kUnknownOutcome,
        "an earlier attempt of this transaction was applied, and its conditions " + branch +
            ". The values that it returned are no longer kept: read the keys if you need them",
        {},
        kResponseExpired};
  }
  return reply;
}

void call_once(RangeCaller& ranges, const Caller& caller, RangeRequest request,
               RangeCaller::Done done) {
  if (has_idempotency_key(request)) {
    return StampedWrite::send(
        std::make_unique<StampedWrite>(ranges, caller, std::move(request), std::move(done)),
        first_attempt_of(caller, ranges.clock));
  }
  request.stamp.reset();
  ranges.call(caller, std::move(request), RangeCaller::repeat_for(caller), std::move(done));
}

void prefer_stored_response(RangeCaller& ranges, const Caller& caller, const RangeRequest& request,
                            RangeReply refusal, RangeCaller::Done done) {
  const ClientCommand command(request.command);
  MR_ASSERT(command.view() != nullptr);
  const kv::Stamp stamp{first_attempt_of(caller, ranges.clock),
                        kv::fingerprint_of(request.command)};
  RangeRequest lookup{
      .kind = Kind::kWrite,
      .key = request.key,
      .command = kv::encode_lookup(request.key, command.view()->options.token, stamp),
      .group = request.group};
  struct Race {
    RangeReply refusal;
    RangeCaller::Done done;

    void end(RangeReply& reply) {
      if (done) std::exchange(done, nullptr)(without_stamp_results(std::move(reply)));
    }
    /// An error speaks only of this attempt, but a result would pass for that of the whole request.
    void give_up() {
      if (done && (refusal.is_ok() || refusal.error().code == StatusCode::kTooLarge)) {
        refusal =
            failed_reply({StatusCode::kUnavailable,
                          "the request cannot be executed, and its group has not said whether "
                          "an earlier attempt was applied: try again"});
      }
      end(refusal);
    }
  };
  const auto race = std::make_shared<Race>(Race{std::move(refusal), std::move(done)});
  ranges.call(caller, std::move(lookup), RangeCaller::repeat_for(caller),
              [race, is_own_time = caller.first_attempt_ms == 0](RangeReply stored) {
                if (!stored.is_ok()) return race->give_up();
                const kv::ResultCode code = outcome_of(stored).code;
                const bool is_missing = code == kv::ResultCode::kEnded ||
                                        (code == kv::ResultCode::kForgotten && is_own_time);
                if (!is_missing) MR_COVERAGE("refused write gets its stored response");
                race->end(is_missing ? race->refusal : stored);
              });
  ranges.later(ranges.peers.time_limit_ns(kLookupNs, 3), [weak = std::weak_ptr(race)] {
    if (const auto late = weak.lock()) late->give_up();
  });
}

}  // namespace multiraft::keyspace
