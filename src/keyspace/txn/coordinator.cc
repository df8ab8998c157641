// A transaction whose keys are in several ranges takes a two-phase commit (README.md).
// This file is long because it has all transitions of one state machine, whose safety depends on
// every way from one attempt to the next.
//
// A transaction is applied if and only if a commit step finds its record pending. The coordinator
// may start a new attempt only while it knows that no earlier one can commit:
// - Before it has sent a commit, no failure can apply anything, because nobody else sends one.
// - If every copy of the commit was refused or found no record, the attempt will never commit.
// - If a copy got no response, only the record can tell. Without it the outcome is unknown.
//
// The first attempt is usually a short one, in which a decide step takes the place of the begin and
// the commit. It has an idempotency key and a stamp. Later attempts have the same ones, so they may
// start even if the decide got no response. An attempt that begins locks the home, where it refuses
// the decide steps of others. So the next attempt is short too, unless it has to wait for locks in
// other ranges. Otherwise one disturbance would keep all writers of a busy home in a line.
//
// A transaction that only reads, or whose comparisons fail, usually needs no attempt at all.

#include "keyspace/txn/coordinator.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "base/cluster_version.h"
#include "base/coverage.h"
#include "base/feature.h"
#include "keyspace/exactly_once.h"
#include "keyspace/txn/attempt.h"
#include "keyspace/txn/ending.h"
#include "keyspace/txn/lock_free.h"
#include "keyspace/txn/questions.h"
#include "keyspace/txn/read_rounds.h"
#include "kv/command.h"

namespace multiraft::keyspace {
namespace {

/// After so many short attempts have failed, one that waits in ascending order ensures progress.
constexpr int kShortAttemptsMax = 6;
/// A report makes a client forget the key that it has marked, so a chance conflict is not enough.
constexpr uint64_t kRivalsToMoveHome = 2;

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
        mode_(may_be_short(*plan_) ? Attempt::Mode::kShort : Attempt::Mode::kAtOnce) {}

  void begin() {
    const kv::Transaction& transaction = plan_->transaction;
    if (can_read_parts(ranges_) && !transaction.writes() && transaction.token.empty()) {
      return execute_reads(ranges_, plan_, evaluated_by(&Coordination::read));
    }
    // Under contention most transactions are stale when they arrive. Their locks in other ranges
    // would delay the few that are not.
    if (plan_->fails_early && transaction.otherwise.empty() && plan_->reservation == 0 &&
        ranges_.recent.is_contended(home_range(), ranges_.clock.now())) {
      return look_for_failure(ranges_, plan_, evaluated_by(&Coordination::looked));
    }
    start();
  }

 private:
  /// What a short attempt knows of its home's majority.
  enum class Home : uint8_t { kConfirmed, kAsked, kAwaited, kDoubtful };

  GroupId home_range() const {
    return ranges_.service.ranges().find(plan_->home).value_or(service::KeyRange()).id;
  }

  void start() {
    if (plan_->appends) mode_ = Attempt::Mode::kShort;
    if (mode_ == Attempt::Mode::kShort && is_home_doubtful(ranges_, *plan_)) {
      if (plan_->appends) return start_if_home_responds();
      mode_ = Attempt::Mode::kAtOnce;
    }
    start_attempt();
  }

  void start_if_home_responds() {
    probe_range(ranges_, plan_->account, std::string(plan_->home),
                [self = shared_from_this()](bool has_majority) {
                  if (!has_majority) return self->again(home_is_silent());
                  self->ranges_.awaited_homes.erase(self->home_range());
                  self->start_attempt();
                });
  }

  /// Makes the next attempt short, unless too many have failed.
  bool stay_short() {
    if (++short_failures_ < kShortAttemptsMax) mode_ = Attempt::Mode::kShort;
    return mode_ == Attempt::Mode::kShort;
  }

  void start_attempt() {
    MR_ASSERT_MSG(!is_unsure_, "a new attempt after a commit with an unknown outcome");
    MR_ASSERT_MSG(attempt_ == nullptr, "the previous attempt was not released");
    Transactions::Attempt running = shared_.start(ranges_.new_number(), plan_->account);
    if (!running) {
      return fail({StatusCode::kOverloaded,
                   "this node coordinates too many transactions: try again after a moment"});
    }
    // The attempt owns this object through its callback. To avoid a cycle, only its steps in flight
    // own the attempt until the first phase ends.
    const auto attempt = std::make_shared<Attempt>(ranges_, plan_, std::move(running), mode_);
    if (mode_ == Attempt::Mode::kShort) {
      mode_ = Attempt::Mode::kAtOnce;
      ask_home();
    }
    attempt->start([self = shared_from_this(), weak = std::weak_ptr(attempt)](Attempt::End end) {
      self->attempt_ = weak.lock();
      MR_ASSERT(self->attempt_ != nullptr);
      self->locked(end);
    });
  }

  void locked(Attempt::End end) {
    if (end == Attempt::End::kLocked) return attempt_->is_short() ? await_home() : commit();
    const service::Error error = attempt_->error();
    failed_range_ = attempt_->failed_range();
    const Piece contested = attempt_->contested();
    const Piece at_home = attempt_->at_home();
    if (end == Attempt::End::kConflict &&
        (!plan_->has_busy_home || attempt_->rivals() >= kRivalsToMoveHome)) {
      note_contested(attempt_->contested_key());
    }
    if (end == Attempt::End::kFenced && attempt_->is_short()) mode_ = Attempt::Mode::kShort;
    const bool was_short = attempt_->is_short();
    was_short ? drop() : release(nullptr);
    // Each transaction in the line of a busy key takes several round trips, and delays the decide
    // steps of all clients that know the key. With the key as its home it needs no lock at all.
    if (end == Attempt::End::kConflict && contested_ && plan_->declines_locked_key) {
      MR_COVERAGE("transaction fails so that a busy key becomes its home");
      return reject({});
    }
    // An attempt that begins would lock a busy home, and refuse the decide steps of all others.
    if (end == Attempt::End::kConflict && can_read_parts(ranges_) &&
        (mode_ == Attempt::Mode::kInOrder || plan_->appends ||
         (was_short && plan_->has_busy_home && may_share_home() && stay_short()))) {
      return queue_for(contested, at_home);
    }
    retry_or_fail(end, error);
  }

  /// The client can make this key the home of its next transactions. It does not help an append.
  void note_contested(std::string_view key) {
    if (plan_->appends || !has_contested_keys()) return;
    const auto claim = std::ranges::find(plan_->claims, key, &kv::Claim::start);
    if (claim == plan_->claims.end() || claim->mode != kv::LockMode::kWrite) return;
    const std::vector<kv::Operation>& then = plan_->transaction.then;
    const auto write = std::ranges::find_if(then, [key](const kv::Operation& each) {
      return each.key == key && each.kind != kv::Operation::Kind::kGet;
    });
    if (write != then.end()) contested_ = static_cast<uint32_t>(write - then.begin());
  }

  /// A reservation keeps a transaction from meeting any lock. Its busy key is probably one that it
  /// reads and writes, and whose lock would last for two more rounds than a write at the home.
  void note_reserved_key() {
    for (const kv::Compare& compare : plan_->transaction.compares) {
      if (contested_) return;
      if (compare.kind == kv::Compare::Kind::kRevision) note_contested(compare.key);
    }
  }

  bool has_contested_keys() const {
    return has_feature(ranges_.peers.cluster_version(), Feature::kContestedKeys);
  }

  void retry_or_fail(Attempt::End end, const service::Error& error = {}) {
    if (end == Attempt::End::kTooLarge) return refuse_size();
    if (end == Attempt::End::kMustFail || end == Attempt::End::kMayFail) {
      end_own_reservation();
      if (end == Attempt::End::kMustFail && plan_->transaction.otherwise.empty()) return reject({});
      return confirm_failure(ranges_, plan_, evaluated_by(&Coordination::failure_checked));
    }
    if (end == Attempt::End::kConflict) end_own_reservation();
    if (end == Attempt::End::kFenced) {
      forgive_cut();
      return again({StatusCode::kUnavailable, "transactions are paused for a backup: try again"});
    }
    // The first attempt locks all ranges at once, and cannot wait because that could deadlock.
    // Later attempts lock in ascending order and wait in the queues, so they do not starve.
    if (end == Attempt::End::kConflict && !plan_->appends &&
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

  /// The transaction needs keys beyond its reservation, and must not hold higher ones meanwhile.
  void end_own_reservation() {
    if (const uint64_t id = std::exchange(plan_->reservation, 0)) {
      end_reservation(ranges_, id, plan_->claims);
    }
  }

  /// The keys are reserved or locked by others. The transaction waits for its turn without any
  /// lock, and the next attempt then finds them free. From the second time on it reserves all of
  /// its keys, or it could lose its turn in one range whenever it waits in another. `at_home` has
  /// the keys that the next attempt writes without locks.
  void queue_for(const Piece& piece, const Piece& at_home) {
    MR_COVERAGE("transaction gives way to a reservation");
    end_own_reservation();
    const Piece keys = ++times_given_way_ == 1 ? piece : Piece{{}, std::string(kv::keyspace_end())};
    // A short attempt cannot wait, so an add without room gets its counter only in this way.
    const TurnModes modes{at_home, plan_->appends && times_given_way_ > 1};
    reserve_piece(ranges_, *plan_, keys, modes, [self = shared_from_this()](uint64_t reservation) {
      self->plan_->reservation = reservation;
      if (reservation != 0 && self->times_given_way_ <= 2) self->retry_.progress();
      self->again({StatusCode::kUnavailable,
                   "other transactions have reserved one of the keys for too long: try again"});
    });
  }

  /// Gives the step the idempotency key.
  void identify(kv::Step& step) {
    step.token = plan_->transaction.token;
    step.fingerprint = kv::fingerprint_of(plan_->bytes);
    // If no earlier attempt of this node can commit any more, its own time may be a new one.
    if (first_attempt_) {
      step.stamp = kv::Stamp{first_attempt_};
    } else {
      step.stamp =
          kv::Stamp{std::exchange(accepted_time_, {}).value_or(wall_time_of(ranges_.clock))};
    }
  }

  // -- Without locks.

  Evaluated evaluated_by(void (Coordination::*then)(std::optional<RangeReply>)) {
    return [self = shared_from_this(), then](std::optional<RangeReply> reply) {
      if (!reply || reply->is_ok()) return ((*self).*then)(std::move(reply));
      self->failed_range_ = reply->range;
      self->fail(reply->error());
    };
  }

  void read(std::optional<RangeReply> reply) {
    if (!reply) {
      MR_COVERAGE("read of several ranges falls back on locks");
      mode_ = Attempt::Mode::kInOrder;
      ++shared_.repeated;
      return start();
    }
    ++(outcome_of(*reply).code == kv::ResultCode::kApplied ? shared_.completed : shared_.failed);
    done_(std::move(*reply));
  }

  void looked(std::optional<RangeReply> failure) {
    failure ? reject(outcome_of(*failure)) : start();
  }

  void failure_checked(std::optional<RangeReply> failure) {
    if (!failure) plan_->fails_early = false;
    looked(std::move(failure));
  }

  /// Ends the transaction without effects. It may be the retry of one that was applied, and has
  /// changed the keys itself, so the home still has to look at the idempotency key.
  void reject(kv::Outcome failure) {
    MR_COVERAGE("transaction across ranges fails early");
    outcome_ = std::move(failure);
    if (plan_->transaction.token.empty()) {
      return succeed({{{RangeAnswer(service::WriteAnswer{{.revision = outcome_.revision}})}}, {}});
    }
    const SharedBytes answer = kv::encode_outcome(outcome_, LogIndex()).data;
    kv::Step step{
        .kind = kv::Step::Kind::kReject, .id = {std::string(plan_->home), {}}, .answer = answer};
    identify(step);
    SharedBytes command = kv::encode_step(step);
    if (command.size() + sizeof(kv::WallTime) > limits::kProposalBytesMax) return refuse_size();
    send_step(ranges_, plan_->account, plan_->home, std::move(command),
              [self = shared_from_this()](RangeReply reply) { self->rejected(std::move(reply)); });
  }

  /// A rejection applies nothing, so another attempt may follow whatever has become of it.
  void rejected(RangeReply reply) {
    if (!reply.is_ok()) {
      failed_range_ = reply.range;
      return retry_or_fail(Attempt::End::kError, reply.error());
    }
    is_about_token(outcome_of(reply)) ? token_answered(std::move(reply)) : succeed(reply);
  }

  // -- The second phase of a short attempt.

  /// Once the decide step is sent, the locks stay until the home responds. So unless the home has
  /// just shown its majority, it is asked for that while the other ranges are locked.
  void ask_home() {
    asked_home_at_ = ranges_.clock.now();
    home_ = Home::kConfirmed;
    if (!can_read_parts(ranges_) || ranges_.recent.has_majority(home_range(), asked_home_at_))
      return;
    home_ = Home::kAsked;
    probe_range(
        ranges_, plan_->account, std::string(plan_->home),
        [self = shared_from_this()](bool has_majority) { self->hear_of_home(has_majority); });
  }

  void await_home() {
    if (home_ == Home::kConfirmed) return decide();
    if (home_ == Home::kDoubtful) {
      MR_COVERAGE("short attempt gives up on its home");
      drop();
      return plan_->appends ? again(home_is_silent()) : start();
    }
    home_ = Home::kAwaited;
    // The home has also had the time of the lock steps. That time is no measure of its distance,
    // because a step may have waited, so it must not prolong this wait.
    ranges_.later(decide_overdue_ns(ranges_), [weak = weak_from_this()] {
      const auto self = weak.lock();
      if (!self || self->home_ != Home::kAwaited) return;
      self->ranges_.awaited_homes.try_emplace(self->home_range(), self->asked_home_at_);
      self->hear_of_home(false);
    });
  }

  void hear_of_home(bool has_majority) {
    const Home before = std::exchange(home_, has_majority ? Home::kConfirmed : Home::kDoubtful);
    if (before == Home::kAwaited) await_home();
  }

  void decide() {
    kv::Step step = attempt_->take_decide();
    if (step.answer.size() > kShortBytesMax && !plan_->appends) {
      drop();
      return start();
    }
    identify(step);
    SharedBytes command = kv::encode_step(step);
    if (command.size() + sizeof(kv::WallTime) > limits::kProposalBytesMax) {
      drop();
      return refuse_size();
    }
    if (const auto home = ranges_.service.ranges().find(plan_->home)) {
      ranges_.awaited_homes.try_emplace(home->id, ranges_.clock.now());
    }
    send_step(
        ranges_, plan_->account, plan_->home, std::move(command),
        [self = shared_from_this(), stamp = *step.stamp](RangeReply reply) {
          reply.is_ok() ? self->decided(std::move(reply)) : self->decide_failed(reply, stamp);
        },
        plan_->reservation);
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
    if (error.code == StatusCode::kConflict) ranges_.awaited_homes.erase(reply.range.id);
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
      end_own_reservation();
      if (!stay_short() && plan_->appends) return again(given_up());
      ++shared_.repeated;
      return start();
    }
    // The home has voided the ticket, or has not proposed the step because of a reservation.
    const Piece at_home = attempt_->at_home();
    drop();
    if (code == kv::ResultCode::kAddFailed) return succeed(reply);
    if (code == kv::ResultCode::kTooLarge) return refuse_size();
    if (code == kv::ResultCode::kFenced) {
      mode_ = Attempt::Mode::kShort;
      return retry_or_fail(Attempt::End::kFenced);
    }
    if (can_read_parts(ranges_) && (plan_->appends || (may_share_home() && stay_short()))) {
      MR_COVERAGE("decide step waits for its turn without locks");
      return queue_for(at_home, at_home);
    }
    retry_or_fail(Attempt::End::kConflict);
  }

  /// If the transaction compares its home, whoever holds that key will probably make it fail. An
  /// attempt that waits in the queue learns that at once.
  bool may_share_home() const {
    return has_contested_keys() &&
           !std::ranges::contains(plan_->transaction.compares, plan_->home, &kv::Compare::key);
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
    // If an operation has failed, the transaction commits without effects. Unlike an abort, that
    // stores the failure with the idempotency key, so that a late copy of the request cannot
    // succeed.
    if (kv::fail_at_first_failure(outcome_)) {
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
    if (attempt_) release(nullptr);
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

  static service::Error home_is_silent() {
    return {StatusCode::kUnavailable,
            "the range at the end of the log has not responded: try again. /v1/health shows the "
            "ranges without a majority"};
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
    if (!outcome_.succeeded) ranges_.recent.note_contention(home_range(), ranges_.clock.now());
    if (plan_->lacks_mark) note_reserved_key();
    outcome_.revision = outcome_of(reply).revision;
    done_({{{RangeAnswer(service::WriteAnswer{std::move(outcome_), contested_}), reply.position},
            reply.range},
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
    if (times_given_way_ > 0) end_own_reservation();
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
  Home home_ = Home::kConfirmed;
  env::MonotonicTime asked_home_at_;
  kv::Outcome outcome_;
  SharedBytes commit_;
  Retry commit_retry_;
  env::MonotonicTime last_cut_;
  int cuts_ = 0;
  int times_given_way_ = 0;
  int short_failures_ = 0;
  std::optional<uint32_t> contested_;  ///< See service::WriteAnswer.
  service::KeyRange failed_range_;     ///< The last one that has returned an error.
  bool is_unsure_ = false;             ///< A commit has got no answer.
  bool may_have_decided_ = false;      ///< A decide step has got no response.
};

}  // namespace

void run_plan(RangeCaller& ranges, const Caller& caller, std::shared_ptr<Plan> plan,
              RangeCaller::Done done) {
  std::make_shared<Coordination>(ranges, caller, std::move(plan), std::move(done))->begin();
}

}  // namespace multiraft::keyspace
