// Transactions. One whose keys are in several ranges takes a two-phase commit (README.md).
//
// A transaction is applied if and only if a commit step finds its record pending. The coordinator
// may start a new attempt only while it knows that no earlier one can commit:
// - Before it has sent a commit, no failure can apply anything, because nobody else sends one.
// - If every copy of the commit was refused or found no record, the attempt will never commit.
// - If a copy got no response, only the record can tell. Without it the outcome is unknown.
//
// The first attempt is usually a short one, in which a decide step takes the place of the begin and
// the commit. It has an idempotency key and a stamp. Later attempts have the same ones, so they may
// start even if the decide got no response.

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/cluster_version.h"
#include "base/coverage.h"
#include "keyspace/exactly_once.h"
#include "keyspace/local_ranges.h"
#include "keyspace/txn/attempt.h"
#include "keyspace/txn/ending.h"
#include "keyspace/txn/questions.h"
#include "kv/snapshot_format.h"

namespace multiraft::keyspace {
namespace {

/// Larger transactions gain little from saving two entries, and a conflict would waste more.
constexpr size_t kShortBytesMax = limits::kMiB;
constexpr int64_t kDecideOverdueNs = 200 * env::kMillisecond;

/// A short attempt locks the other ranges before it hears from the home. Those locks would stay for
/// as long as the home has no majority, so it is not made if that is likely.
bool may_be_short(RangeCaller& ranges, const Plan& plan) {
  // Only an idempotency key recovers the response of a lost decide. One that this node made up
  // would displace those of clients.
  if (plan.transaction.token.empty() || !plan.transaction.writes() ||
      plan.bytes.size() > kShortBytesMax ||
      !has_feature(ranges.peers.cluster_version(), Feature::kShortCommits)) {
    return false;
  }
  const std::optional<service::KeyRange> home = ranges.service.ranges().find(plan.home);
  if (!home) return false;
  const auto awaited = ranges.awaited_homes.find(home->id);
  if (awaited != ranges.awaited_homes.end() &&
      ranges.clock.now() - awaited->second > kDecideOverdueNs)
    return false;
  const std::vector<service::MemberAddress> members = ranges.service.members_of(home->id);
  const auto silent = std::ranges::count_if(members, [&](const service::MemberAddress& member) {
    return member.node != ranges.service.node() && ranges.peers.is_silent(member.node);
  });
  return silent == 0 || 2 * silent < std::ssize(members);
}

class Coordination : public std::enable_shared_from_this<Coordination> {
 public:
  Coordination(RangeCaller& ranges, const Caller& caller, std::shared_ptr<Plan> plan,
               RangeCaller::Done done)
      : ranges_(ranges),
        first_attempt_(caller.first_attempt_ms),
        shared_(*ranges.options.transactions),
        plan_(std::move(plan)),
        done_(std::move(done)),
        retry_(ranges.retry_for(caller.account)),
        mode_(may_be_short(ranges, *plan_) ? Attempt::Mode::kShort : Attempt::Mode::kAtOnce) {}

  void start() {
    MR_ASSERT_MSG(!is_unsure_, "a new attempt after a commit with an unknown outcome");
    MR_ASSERT_MSG(attempt_ == nullptr, "the previous attempt was not released");
    Transactions::Attempt running = shared_.start(ranges_.new_number());
    if (!running) {
      return fail({StatusCode::kOverloaded,
                   "this node coordinates too many transactions: try again after a moment"});
    }
    // The attempt owns this object through its callback. To avoid a cycle, only its steps in flight
    // own the attempt until the first phase ends.
    const auto attempt = std::make_shared<Attempt>(ranges_, plan_, std::move(running), mode_);
    if (mode_ == Attempt::Mode::kShort) mode_ = Attempt::Mode::kAtOnce;
    attempt->start([self = shared_from_this(), weak = std::weak_ptr(attempt)](Attempt::End end) {
      self->attempt_ = weak.lock();
      MR_ASSERT(self->attempt_ != nullptr);
      self->locked(end);
    });
  }

 private:
  void locked(Attempt::End end) {
    if (end == Attempt::End::kLocked) return attempt_->is_short() ? decide() : commit();
    const service::Error error = attempt_->error();
    failed_range_ = attempt_->failed_range();
    attempt_->is_short() ? drop() : release(nullptr);
    retry_or_fail(end, error);
  }

  void retry_or_fail(Attempt::End end, const service::Error& error = {}) {
    if (end == Attempt::End::kTooLarge) return refuse_size();
    if (end == Attempt::End::kFenced) {
      forgive_cut();
      return again({StatusCode::kUnavailable, "transactions are paused for a backup: try again"});
    }
    // The first attempt locks all ranges at once, and cannot wait because that could deadlock.
    // Later attempts lock in ascending order and wait in the queues, so they do not starve.
    if (end == Attempt::End::kConflict &&
        std::exchange(mode_, Attempt::Mode::kInOrder) != Attempt::Mode::kInOrder) {
      MR_COVERAGE("transaction meets a lock and starts again in order");
      ++shared_.repeated;
      return start();
    }
    if (end == Attempt::End::kConflict) return again(given_up());
    // Another attempt is safe: a lock applies nothing, and a decide is found by its idempotency
    // key.
    if (error.code == StatusCode::kUnknownOutcome) {
      return again(
          {StatusCode::kUnavailable, "a range of the transaction has not responded: try again"});
    }
    // The other node has not heard yet that the cluster version has risen.
    if (error.code == StatusCode::kUnsupported) {
      return again({StatusCode::kUnavailable, "the cluster is being upgraded: try again"});
    }
    error.reason == service::kRangeMoved ? again(error) : fail(error);
  }

  /// Gives the step the idempotency key.
  void identify(kv::Step& step) {
    step.token = plan_->transaction.token;
    step.fingerprint = kv::crc64(plan_->bytes);
    // If no earlier attempt of this node can commit any more, its own time may be a new one.
    if (first_attempt_) {
      step.stamp = kv::Stamp{first_attempt_};
    } else if (attempt_->is_short() || has_stamps(ranges_.peers)) {
      step.stamp =
          kv::Stamp{std::exchange(accepted_time_, {}).value_or(wall_time_of(ranges_.clock))};
    }
  }

  // -- The second phase of a short attempt.

  void decide() {
    kv::Step step = attempt_->take_decide();
    if (step.answer.size() > kShortBytesMax) {
      drop();
      return start();
    }
    if (const auto home = ranges_.service.ranges().find(plan_->home)) {
      ranges_.awaited_homes.try_emplace(home->id, ranges_.clock.now());
    }
    identify(step);
    send_step(ranges_, plan_->account, plan_->home, kv::encode_step(step),
              [self = shared_from_this(), stamp = *step.stamp](RangeReply reply) {
                reply.is_ok() ? self->decided(std::move(reply)) : self->decide_failed(reply, stamp);
              });
  }

  void decide_failed(const RangeReply& reply, const kv::Stamp& stamp) {
    const service::Error& error = reply.error();
    failed_range_ = reply.range;
    if (leaves_doubt(error)) {
      MR_COVERAGE("decide step gets no response");
      may_have_decided_ = true;
      first_attempt_ = stamp.first_attempt;
    }
    const bool has_moved = error.reason == service::kRangeMoved;
    if (has_moved) {
      plan_->borders.insert({reply.range.start, reply.range.end});
      ranges_.awaited_homes.erase(reply.range.id);
    }
    // A home that has not accepted the step would not accept an abort either, and needs none.
    error.code == StatusCode::kUnavailable && !has_moved ? drop() : release(nullptr);
    retry_or_fail(Attempt::End::kError, error);
  }

  void decided(RangeReply reply) {
    ranges_.awaited_homes.erase(reply.range.id);
    if (is_about_token(outcome_of(reply))) return token_answered(std::move(reply));
    outcome_ = outcome_of(reply);
    const kv::ResultCode code = outcome_.code;
    if (code == kv::ResultCode::kApplied) {
      MR_COVERAGE("transaction commits with a decide step");
      finish({outcome_.succeeded, attempt_->parts()});
      return succeed(reply);
    }
    if (code == kv::ResultCode::kEnded) {
      MR_COVERAGE("decide step has a void ticket");
      shared_.note_ticket_floor(outcome_.revision.value, ranges_.clock);
      release(nullptr);
      ++shared_.repeated;
      return start();
    }
    // The home has voided the ticket.
    drop();
    if (code == kv::ResultCode::kAddFailed) return succeed(reply);
    if (code == kv::ResultCode::kTooLarge) return refuse_size();
    retry_or_fail(code == kv::ResultCode::kFenced ? Attempt::End::kFenced
                                                  : Attempt::End::kConflict);
  }

  // -- The second phase of an attempt that has begun.

  void commit() {
    MR_ASSERT_MSG(attempt_->id().has_value(), "keys are locked without a transaction id");
    outcome_ = attempt_->take_outcome();
    const kv::Transaction& transaction = plan_->transaction;
    if (!transaction.writes() && transaction.token.empty()) return confirm_reads();
    kv::Step step{.kind = kv::Step::Kind::kCommit,
                  .id = *attempt_->id(),
                  .decision = {outcome_.succeeded, attempt_->parts()}};
    // If an add has failed, the transaction commits without effects. Unlike an abort, that stores
    // the failure with the idempotency key, so that a late copy of the request cannot succeed.
    if (kv::fail_at_first_failed_add(outcome_)) {
      for (kv::TxnPart& part : step.decision.parts) part.revision = {};
    }
    SharedBytes answer;
    // The home range stores the response with the idempotency key in the commit entry, so the
    // transaction is never applied without being remembered.
    if (!transaction.token.empty()) {
      answer = kv::encode_outcome(outcome_, LogIndex()).data;
      step.answer = answer;
      identify(step);
    }
    commit_ = kv::encode_step(step);
    if (commit_.size() + sizeof(kv::WallTime) > limits::kProposalBytesMax) {
      release(nullptr);
      return refuse_size();
    }
    commit_retry_ = ranges_.retry_for(plan_->account);
    send_commit();
  }

  /// A transaction without writes has nothing to commit, but its reads are consistent only if all
  /// keys were locked at the same time. A sweeper removes the record before it drops any lock, so
  /// an abort that still finds the record proves this. Otherwise the reads are retried.
  void confirm_reads() {
    release([self = shared_from_this()](const RangeReply& reply) {
      if (reply.is_ok() && outcome_of(reply).code == kv::ResultCode::kApplied) {
        return self->succeed(reply);
      }
      self->again(given_up());
    });
  }

  void send_commit() {
    MR_ASSERT(!commit_.view().empty());
    send_step(ranges_, plan_->account, plan_->home, commit_,
              [self = shared_from_this()](RangeReply reply) {
                reply.is_ok() ? self->commit_answered(std::move(reply))
                              : self->commit_failed(reply);
              });
  }

  void commit_failed(const RangeReply& reply) {
    const service::Error& error = reply.error();
    failed_range_ = reply.range;
    is_unsure_ = is_unsure_ || leaves_doubt(error);
    // Resending the commit is safe: a range that has applied it returns the stored decision.
    if (error.reason != service::kNoLeader &&
        ranges_.pause(commit_retry_, [self = shared_from_this()] { self->send_commit(); })) {
      return;
    }
    // The abort cannot undo a commit. If one was applied, settle() completes the transaction.
    release(nullptr);
    fail(error);
  }

  void commit_answered(RangeReply reply) {
    ranges_.awaited_homes.erase(reply.range.id);
    MR_ASSERT(attempt_ != nullptr);
    MR_ASSERT(attempt_->id().has_value());
    const kv::Outcome& answer = outcome_of(reply);
    if (is_about_token(answer)) return token_answered(std::move(reply));
    if (std::optional<kv::Decision> decision = kv::decision_of(answer)) {
      MR_COVERAGE("transaction commits across ranges");
      finish(std::move(*decision));
      return succeed(reply);
    }
    release(nullptr);
    // There is no record. If an earlier copy of the commit got no response, it may have been
    // applied, and a sweeper may have completed and forgotten the transaction. A new attempt could
    // then apply it twice.
    forgive_cut();
    is_unsure_ ? fail(given_up()) : again(given_up());
  }

  // -- The end of an attempt.

  /// The home knew the idempotency key, or may have known it, so this step has not committed.
  static bool is_about_token(const kv::Outcome& answer) {
    return answer.replayed || answer.code == kv::ResultCode::kOtherRequest ||
           answer.code == kv::ResultCode::kForgotten ||
           answer.code == kv::ResultCode::kResponseDropped;
  }

  void token_answered(RangeReply reply) {
    const kv::Outcome& answer = outcome_of(reply);
    const bool is_forgotten = answer.code == kv::ResultCode::kForgotten;
    release(nullptr);
    // The home range has aborted the attempt, so no copy of this step was applied.
    if (is_forgotten && !first_attempt_) {
      is_unsure_ = false;
      accepted_time_ = kv::WallTime(answer.revision.value);
      return again(stamp_refused_error());
    }
    ++(is_forgotten ? shared_.unknown : shared_.completed);
    done_(without_stamp_results(std::move(reply)));
  }

  /// The client need not wait for the other ranges. Their keys stay locked until they are finished,
  /// and linearizable reads wait for those locks. The callback keeps the attempt registered as
  /// running, so that sweepers leave it alone.
  void finish(kv::Decision decision) {
    const std::shared_ptr<Attempt> attempt = std::move(attempt_);
    complete(
        ranges_, *attempt->id(), std::move(decision),
        [running = shared_.prolong(attempt->number())] {}, attempt);
  }

  /// Unlocks a short attempt that certainly cannot commit, without asking the home.
  void drop() {
    const std::shared_ptr<Attempt> attempt = std::move(attempt_);
    if (attempt->id()) drop_locks(ranges_, *attempt->id(), attempt->parts(), [attempt] {});
  }

  /// Aborts the attempt in the background. Without an id there is nothing to name in an abort, so a
  /// record that the begin step may have left is up to the sweeper.
  void release(Callback<void(const RangeReply&)> found) {
    MR_ASSERT(attempt_ != nullptr);
    std::shared_ptr<Attempt> attempt = std::move(attempt_);
    MR_ASSERT_MSG(!found || attempt->id(), "the callback would never run");
    if (!attempt->id()) return;
    const kv::TxnId id = *attempt->id();
    std::vector<kv::TxnPart> locks = attempt->parts();
    settle(ranges_, id, std::move(locks), std::move(found), [running = std::move(attempt)] {});
  }

  static service::Error given_up() {
    return {StatusCode::kUnavailable,
            "the transaction took so long that other nodes have aborted it"};
  }

  /// A cut has refused or ended the attempt. The time that the transaction has waited in queues
  /// since an earlier cut must not count against its retries, or its client would get an error.
  void forgive_cut() {
    constexpr int kCutsMax = 8;
    const env::MonotonicTime now = ranges_.clock.now();
    const bool is_new_cut = now - std::exchange(last_cut_, now) > 4 * Retry::kLongestPauseNs;
    if (is_new_cut && ++cuts_ <= kCutsMax) retry_.progress();
  }

  /// Starts a new attempt after a pause. The client gets `why` if there is no time for one.
  void again(service::Error why) {
    if (!ranges_.pause(retry_, [self = shared_from_this()] { self->start(); })) {
      return fail(std::move(why));
    }
    ++shared_.repeated;
  }

  void succeed(const RangeReply& reply) {
    ++shared_.completed;
    outcome_.revision = outcome_of(reply).revision;
    done_({{{RangeAnswer(service::WriteAnswer{std::move(outcome_)}), reply.position}, reply.range},
           {}});
  }

  void refuse_size() {
    MR_ASSERT_MSG(!is_unsure_, "a transaction that may have committed is refused");
    if (may_have_decided_)
      return fail({StatusCode::kTooLarge, "its values have grown too large for a retry"});
    ++shared_.failed;
    kv::Outcome outcome;
    outcome.code = kv::ResultCode::kTooLarge;
    done_({{{RangeAnswer(service::WriteAnswer{std::move(outcome)})}}, {}});
  }

  void fail(service::Error error) {
    is_unsure_ = is_unsure_ || may_have_decided_;
    ++(is_unsure_ ? shared_.unknown : shared_.failed);
    if (is_unsure_) {
      error = {StatusCode::kUnknownOutcome, "the transaction may have committed; " + error.detail};
    }
    RangeReply reply = failed_reply(std::move(error));
    reply.range = std::move(failed_range_);
    done_(std::move(reply));
  }

  RangeCaller& ranges_;
  /// The client's, or that of a decide without a response; 0: there is none.
  kv::WallTime first_attempt_;
  std::optional<kv::WallTime> accepted_time_;  ///< Named by the home range when it refused a stamp.
  Transactions& shared_;
  const std::shared_ptr<Plan> plan_;
  RangeCaller::Done done_;
  Retry retry_;
  Attempt::Mode mode_;                ///< Of the next attempt.
  std::shared_ptr<Attempt> attempt_;  ///< From the end of its first phase until it is released.
  kv::Outcome outcome_;
  SharedBytes commit_;
  Retry commit_retry_;
  env::MonotonicTime last_cut_;
  int cuts_ = 0;
  service::KeyRange failed_range_;  ///< The last one that has returned an error.
  bool is_unsure_ = false;          ///< A commit has got no answer.
  bool may_have_decided_ = false;   ///< A decide step has got no response.
};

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
    if (has_stamps(ranges.peers) && may_have_stored_response(failure)) {
      return prefer_stored_response(ranges, caller, request, std::move(failure), std::move(done));
    }
    if (!is_too_large(failure)) return done(std::move(failure));
    // Without stamps, only the transaction itself can ask. The home range will not execute it.
    call_once(ranges, caller, std::move(request),
              [failure = std::move(failure), done = std::move(done)](RangeReply stored) mutable {
                const bool is_new = !stored.is_ok() && stored.error().reason == kCrossRange;
                done(is_new ? std::move(failure) : std::move(stored));
              });
  };
}

void coordinate(RangeCaller& ranges, const Caller& caller, SharedBytes command,
                RangeCaller::Done done) {
  if (auto refused = upgrade_error(command, ranges.peers.cluster_version())) {
    return done(failed_reply(std::move(*refused)));
  }
  auto plan = std::make_shared<Plan>(caller.account, std::move(command), ranges.clock.now());
  Result<admission::Charge> memory = caller.account.charge(plan->memory_bytes());
  if (!memory) {
    ++ranges.options.transactions->failed;
    return done(failed_reply({memory.status().code(), memory.status().message()}));
  }
  plan->memory = std::move(*memory);
  if (!plan->transaction.token.empty()) {
    if (caller.first_attempt_ms != 0 && !has_stamps(ranges.peers)) {
      return done(failed_reply(no_stamps_error()));
    }
    done = look_up_after_failure(
        ranges, caller, transaction_request(plan->transaction, plan->bytes), std::move(done));
  }
  std::make_shared<Coordination>(ranges, caller, std::move(plan), std::move(done))->start();
}

}  // namespace

void Router::transact(const Caller& caller, const kv::Transaction& transaction,
                      Done<service::WriteAnswer> done) {
  if (auto refused = service::authorize(caller, kFirstRangeGroup, transaction)) {
    return done({{*refused}});
  }
  const Caller allowed = service::authorized(caller);
  RangeCaller::Done respond = [done = std::move(done)](RangeReply reply) mutable {
    done(reply_as<service::WriteAnswer>(std::move(reply)));
  };
  SharedBytes command = kv::encode_transaction(transaction);
  RangeRequest request = transaction_request(transaction, command);
  // An attempt needs keys to lock, so this is checked even if another node reports kCrossRange.
  if (request.lowest_key == request.highest_key) {
    return call_once(*ranges_, allowed, std::move(request), std::move(respond));
  }
  // Sending the request to its first range would only look up the idempotency key. The commit does
  // that too, so a transaction that is known to cross ranges skips this round trip.
  if (!request.token.empty()) {
    const std::optional<service::KeyRange> range = find_range(service().ranges(), request);
    if (range && crosses(*range, request) && can_coordinate()) {
      return coordinate(*ranges_, allowed, std::move(command), std::move(respond));
    }
  }
  call_once(*ranges_, allowed, std::move(request),
            [this, allowed, command = std::move(command),
             respond = std::move(respond)](RangeReply reply) mutable {
              if (!reply.is_ok() && reply.error().reason == kCrossRange && can_coordinate()) {
                return coordinate(*ranges_, allowed, std::move(command), std::move(respond));
              }
              respond(std::move(reply));
            });
}

}  // namespace multiraft::keyspace
