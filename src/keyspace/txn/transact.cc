// Sends a transaction to its range, or to a coordinator if its keys are in several.

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/feature.h"
#include "base/upgrade_advice.h"
#include "keyspace/exactly_once.h"
#include "keyspace/local_ranges.h"
#include "keyspace/txn/coordinator.h"
#include "keyspace/txn/log_joiner.h"
#include "keyspace/txn/read_rounds.h"
#include "kv/append.h"

namespace multiraft::keyspace {
namespace {

bool is_too_large(const RangeReply& reply) {
  return reply.is_ok() && outcome_of(reply).code == kv::ResultCode::kTooLarge &&
         !outcome_of(reply).replayed;
}

/// An overloaded node takes no further work, and an error with a reason is the home range's
/// verdict.
bool may_have_stored_response(const RangeReply& reply) {
  if (reply.is_ok()) return is_too_large(reply);
  const service::Error& error = reply.error();
  if (error.code == StatusCode::kOverloaded) return error.reason == service::kRangeTooLarge;
  return error.code != StatusCode::kUnknownOutcome || error.reason.empty();
}

/// A transaction that fails before its commit has not had its idempotency key looked up. But it may
/// be a retry of one that was applied when the values were smaller or all ranges were available.
RangeCaller::Done look_up_after_failure(RangeCaller& ranges, const Caller& caller,
                                        RangeRequest request, RangeCaller::Done done) {
  return [&ranges, caller, request = std::move(request),
          done = std::move(done)](RangeReply failure) mutable {
    if (!may_have_stored_response(failure)) return done(std::move(failure));
    prefer_stored_response(ranges, caller, request, std::move(failure), std::move(done));
  };
}

/// A mark on a counter does not count, because shared adds would not wait for each other anyway.
bool has_busy_home(const Plan& plan) {
  const auto home = std::ranges::find(plan.claims, plan.home, &kv::Claim::start);
  return home != plan.claims.end() && home->mode == kv::LockMode::kWrite &&
         std::ranges::any_of(plan.transaction.then, &kv::Operation::is_contested);
}

void coordinate(RangeCaller& ranges, Caller caller, SharedBytes command, RangeCaller::Done done) {
  auto plan = std::make_shared<Plan>(caller.account, std::move(command), ranges.clock.now());
  // Only a decide step can append, and it needs an idempotency key.
  if (plan->appends && plan->transaction.token.empty()) {
    const std::string token =
        "append " + to_string(ranges.service.node()) + " " + std::to_string(ranges.new_number());
    kv::Transaction keyed = plan->transaction;
    keyed.token = token;
    caller.first_attempt_ms = 0;
    plan = std::make_shared<Plan>(caller.account, kv::encode_transaction(keyed), plan->asked);
  }
  Result<admission::Charge> memory = caller.account.charge(plan->memory_bytes());
  if (!memory) {
    ++ranges.options.transactions->failed;
    return done(failed_reply({memory.status().code(), memory.status().message()}));
  }
  plan->memory = std::move(*memory);
  plan->reservation = std::exchange(caller.reservation, 0);
  const kv::Transaction& transaction = plan->transaction;
  const auto is_get = [](const kv::Operation& each) {
    return each.kind == kv::Operation::Kind::kGet;
  };
  plan->fails_early = can_read_parts(ranges) && transaction.writes() &&
                      !transaction.compares.empty() &&
                      std::ranges::all_of(transaction.otherwise, is_get);
  plan->has_busy_home = has_busy_home(*plan);
  if (!plan->has_busy_home) {
    plan->lacks_mark = plan->reservation != 0;
    plan->declines_locked_key = caller.may_rerun && plan->reservation == 0 &&
                                transaction.otherwise.empty() && !transaction.token.empty();
  }
  if (!plan->transaction.token.empty()) {
    done = look_up_after_failure(
        ranges, caller, transaction_request(plan->transaction, plan->bytes), std::move(done));
  }
  run_plan(ranges, caller, std::move(plan), std::move(done));
}

/// `command` is that of `transaction`.
void send_transaction(RangeCaller& ranges, const Caller& caller, const kv::Transaction& transaction,
                      SharedBytes command, RangeCaller::Done done) {
  RangeRequest request = transaction_request(transaction, command);
  // An attempt needs keys to lock, so this is checked even if another node reports kCrossRange.
  if (request.lowest_key == request.highest_key || ranges.options.transactions == nullptr) {
    return call_once(ranges, caller, std::move(request), std::move(done));
  }
  // Sending the request to its first range would only look up the idempotency key. The commit does
  // that too, so a transaction that is known to cross ranges skips this round trip.
  if (!request.token.empty()) {
    const std::optional<service::KeyRange> range = find_range(ranges.service.ranges(), request);
    if (range && crosses(*range, request)) {
      return coordinate(ranges, caller, std::move(command), std::move(done));
    }
  }
  call_once(ranges, caller, std::move(request),
            [&ranges, caller, command = std::move(command),
             done = std::move(done)](RangeReply reply) mutable {
              if (!reply.is_ok() && reply.error().reason == kCrossRange) {
                return coordinate(ranges, caller, std::move(command), std::move(done));
              }
              done(std::move(reply));
            });
}

}  // namespace

void Router::transact(const Caller& caller, const kv::Transaction& transaction,
                      Done<service::WriteAnswer> done) {
  if (auto refused = service::authorize(caller, kFirstRangeGroup, transaction)) {
    return done({{*refused}});
  }
  Caller allowed = service::authorized(caller);
  // Only a commit with writes ends a reservation without a charge to its tenant.
  if (allowed.reservation != 0 && (!transaction.writes() || !can_read_parts(*ranges_))) {
    allowed.reservation = 0;
  }
  const uint32_t version = ranges_->peers.cluster_version();
  SharedBytes command = transaction_command(transaction, version);
  // A coordinator would mistake the refusal of its steps for an upgrade that is about to end.
  if (kv::is_strict(command) && !has_feature(version, Feature::kStrictPuts)) {
    return done({{service::Error{StatusCode::kUnsupported,
                                 "append, max, at_most, at_least, delete_at_zero and contested "
                                 "need cluster version 7, and the cluster is at " +
                                     std::to_string(version) + MR_UPGRADE_ADVICE}}});
  }
  RangeCaller::Done respond = [done = std::move(done)](RangeReply reply) mutable {
    done(reply_as<service::WriteAnswer>(std::move(reply)));
  };
  const kv::Operation* const append = kv::first_append(transaction);
  if (append == nullptr) {
    return send_transaction(*ranges_, allowed, transaction, std::move(command), std::move(respond));
  }
  append_across_boundaries(
      *this, *ranges_, allowed.account, std::string(append->lowest_key()),
      [this, allowed, command = std::move(command)](RangeCaller::Done sent) {
        const ClientCommand decoded(command);
        send_transaction(*ranges_, allowed, decoded.view()->transaction, command, std::move(sent));
      },
      std::move(respond));
}

}  // namespace multiraft::keyspace
