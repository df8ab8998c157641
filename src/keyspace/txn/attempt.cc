#include "keyspace/txn/attempt.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/feature.h"
#include "keyspace/txn/ending.h"
#include "kv/append.h"
#include "kv/range_descriptor.h"
#include "service/txn/refutation.h"

namespace multiraft::keyspace {
namespace {

/// Limits the lock steps in flight for a transaction with gets. Each response may have 12 MiB, and
/// its size is not known until it arrives.
constexpr size_t kReadingLocksMax = 8;

bool has_gets(const kv::Transaction& transaction) {
  const auto is_get = [](const kv::Operation& o) { return o.kind == kv::Operation::Kind::kGet; };
  return std::any_of(transaction.then.begin(), transaction.then.end(), is_get) ||
         std::any_of(transaction.otherwise.begin(), transaction.otherwise.end(), is_get);
}

/// The router has encoded the command itself, and encoding checks the limits.
const kv::Transaction& transaction_of(const ClientCommand& command) {
  MR_ASSERT(command.view() != nullptr);
  return command.view()->transaction;
}

}  // namespace

Plan::Plan(admission::Account its_account, SharedBytes encoded, env::MonotonicTime now)
    : account(std::move(its_account)),
      asked(now),
      bytes(std::move(encoded)),
      command(bytes),
      transaction(transaction_of(command)),
      claims(kv::claims_of(transaction)),
      home(kv::remembering_key(transaction)),
      appends(kv::first_append(transaction) != nullptr) {}

// The command is copied when it is decoded, and again into the steps. Each item is decoded, is
// listed among the claims, and has a place for its result.
size_t Plan::memory_bytes() const {
  constexpr size_t kItemBytes =
      sizeof(kv::Compare) + sizeof(kv::Claim) + sizeof(kv::OperationResult);
  const size_t items =
      transaction.compares.size() + transaction.then.size() + transaction.otherwise.size();
  return 2 * bytes.size() + items * kItemBytes;
}

// The home may be reached through a follower, which asks its leader, which asks a majority.
int64_t decide_overdue_ns(const RangeCaller& ranges) {
  return ranges.peers.time_limit_ns(200 * env::kMillisecond, 3);
}

bool may_be_short(const Plan& plan) {
  // Only an idempotency key recovers the response of a lost decide. One that this node made up
  // would displace those of clients, so only appends get one.
  return !plan.transaction.token.empty() && plan.transaction.writes() &&
         (plan.appends || plan.bytes.size() <= kShortBytesMax);
}

bool is_home_doubtful(RangeCaller& ranges, const Plan& plan) {
  const std::optional<service::KeyRange> home = ranges.service.ranges().find(plan.home);
  if (!home) return true;
  const auto awaited = ranges.awaited_homes.find(home->id);
  return (awaited != ranges.awaited_homes.end() &&
          ranges.clock.now() - awaited->second > decide_overdue_ns(ranges)) ||
         is_majority_silent(ranges, home->id);
}

Attempt::Attempt(RangeCaller& ranges, std::shared_ptr<Plan> plan, Transactions::Attempt running,
                 Mode mode)
    : ranges_(ranges),
      plan_(std::move(plan)),
      running_(std::move(running)),
      mode_(mode),
      retry_(ranges.retry_for(plan_->account)),
      counted_(plan_->transaction.compares.size()),
      then_(plan_->transaction.then.size()),
      otherwise_(plan_->transaction.otherwise.size()),
      read_memory_(plan_->account.memory()) {}

void Attempt::start(Callback<void(End)> done) {
  MR_ASSERT(running_ != nullptr);
  MR_ASSERT_MSG(parts_.empty(), "an attempt is started twice");
  done_ = std::move(done);
  divide({}, kv::keyspace_end());
  if (end_ != End::kLocked) return send_open();
  const auto at_home = std::find_if(open_.begin(), open_.end(),
                                    [this](const Piece& piece) { return piece.has(plan_->home); });
  MR_ASSERT_MSG(at_home != open_.end(), "no piece contains the home key");
  const bool is_home_lowest = at_home == open_.begin();
  // The other steps need the id that the begin step returns, so they always follow it. If the home
  // is in the lowest piece and there is at most one other piece, the keys are therefore locked in
  // ascending order anyway. The attempt can then wait for locks without risking a deadlock.
  if (!is_short() && is_home_lowest && open_.size() <= 2) mode_ = Mode::kInOrder;
  if (mode_ != Mode::kInOrder) {
    // Each part of a count has its own bounds, so these steps can be larger than the command.
    const bool is_large = has_gets(plan_->transaction) || plan_->transaction.counted_keys() > 0;
    under_way_max_ = is_large ? kReadingLocksMax : SIZE_MAX;
  }
  if (is_short()) {
    at_home_ = std::move(*at_home);
    open_.erase(at_home);
    const uint64_t ticket = ranges_.options.transactions->ticket(ranges_.clock);
    id_ = {std::string(plan_->home), kv::Revision(kv::TxnId::kTicketBit | ticket), number()};
    return send_open();
  }
  // The begin step normally locks the piece with the home key too. An ordered attempt must not lock
  // that piece before lower ones, so in that case its begin step has no keys.
  Piece first;
  if (is_home_lowest || mode_ != Mode::kInOrder) {
    first = *at_home;
    open_.erase(at_home);
  }
  send(first);
}

void Attempt::divide(std::string_view start, std::string_view end) {
  const auto [pieces, is_too_wide] =
      divide_claims(ranges_.service.ranges(), plan_->borders, plan_->claims, start, end);
  // A piece that is retried goes before the higher ones, which keeps the ascending order.
  open_.insert(open_.begin(), pieces.begin(), pieces.end());
  const size_t ranges = parts_.size() + under_way_ + open_.size();
  if (end_ == End::kLocked && (is_too_wide || ranges > limits::kTransactionItemsMax)) {
    error_ = {StatusCode::kTooLarge,
              "the counts and scans of a transaction may cover at most 64 ranges, and the whole "
              "transaction 1024: use narrower spans"};
    end_with(End::kError);
  }
}

kv::Transaction Attempt::part_in(const Piece& piece) const {
  const kv::Transaction& whole = plan_->transaction;
  kv::Transaction part;
  for (size_t i = 0; i < whole.compares.size(); ++i) {
    if (!piece.has(whole.compares[i])) continue;
    kv::Compare& compare = part.compares.emplace_back(whole.compares[i]);
    if (!compare.is_count()) continue;
    compare.key = std::max<std::string_view>(compare.key, piece.start);
    compare.end = std::min<std::string_view>(compare.end, piece.end);
    compare.count -= static_cast<uint32_t>(std::min<uint64_t>(compare.count, counted_[i]));
  }
  const auto is_here = [&](const kv::Operation& operation) { return piece.has(operation.key); };
  std::ranges::copy_if(whole.then, std::back_inserter(part.then), is_here);
  std::ranges::copy_if(whole.otherwise, std::back_inserter(part.otherwise), is_here);
  return part;
}

bool Attempt::may_counts_hold(const Piece& rest) const {
  for (size_t i = 0; i < counted_.size(); ++i) {
    const kv::Compare& compare = plan_->transaction.compares[i];
    if (counted_[i] > compare.count || (counted_[i] < compare.count && !rest.has(compare)))
      return false;
  }
  return true;
}

void Attempt::send(const Piece& piece) {
  // A lock is often that of the client's previous transaction, and about to be finished. So a short
  // attempt waits briefly, although its steps in several ranges can deadlock for that long. A
  // leader of an older version would let a step wait until its ticket is void.
  const bool waits_briefly = is_short() && plan_->reservation == 0 &&
                             has_feature(ranges_.peers.cluster_version(), Feature::kContestedKeys);
  const bool waits = mode_ == Mode::kInOrder || waits_briefly;
  MR_ASSERT_MSG(mode_ != Mode::kInOrder || under_way_ == 0,
                "an attempt that waits for its turn locks one piece at a time");
  kv::Step step{.kind = id_ ? kv::Step::Kind::kLock : kv::Step::Kind::kBegin,
                .id = id_.value_or(kv::TxnId{std::string(plan_->home), {}}),
                .coordinator = {ranges_.service.node(), *running_},
                .waits = waits,
                .part = part_in(piece),
                .shares = true,
                .fails_early = plan_->fails_early};
  step.age_ms = static_cast<uint32_t>((ranges_.clock.now() - plan_->asked) / env::kMillisecond);
  ++under_way_;
  send_step(
      ranges_, plan_->account, step.key(), kv::encode_step(step),
      [self = shared_from_this(), piece](RangeReply reply) {
        MR_ASSERT(self->under_way_ > 0);
        --self->under_way_;
        self->answered(piece, std::move(reply));
        self->send_open();
      },
      piece.end.empty() ? 0 : plan_->reservation);
}

void Attempt::send_open() {
  // A response may arrive during send(). The loop then continues, so the stack does not grow.
  if (std::exchange(is_sending_, true)) return;
  while (end_ == End::kLocked && !open_.empty() && under_way_ < under_way_max_) {
    MR_ASSERT_MSG(id_.has_value(), "a lock step before the begin step was applied");
    const Piece piece = std::move(open_.front());
    open_.pop_front();
    send(piece);
  }
  is_sending_ = false;
  // Even after a failure the attempt waits for all responses, so that it knows where to unlock.
  if (under_way_ > 0 || !done_) return;
  // A failed attempt exists until its locks are dropped, and needs no values for that.
  if (end_ != End::kLocked) {
    then_ = std::vector<kv::OperationResult>();
    otherwise_ = std::vector<kv::OperationResult>();
    read_memory_.shrink_to(0);
  }
  MR_ASSERT_MSG(end_ != End::kLocked || open_.empty(), "some keys are not locked");
  std::exchange(done_, nullptr)(end_);
}

void Attempt::answered(const Piece& piece, RangeReply reply) {
  if (!reply.is_ok()) return refused(piece, reply);
  kv::Outcome& outcome = std::get<service::WriteAnswer>(std::get<0>(reply.result)).outcome;
  if (outcome.code == kv::ResultCode::kLocked) {
    // The queue names the key, and puts the length of its line in the place of the revision.
    const uint64_t rivals = outcome.results.empty() ? 0 : outcome.revision.value;
    if (rivals < rivals_) return end_with(End::kConflict);
    rivals_ = rivals;
    contested_ = piece;
    contested_key_ = outcome.results.empty() ? SharedBytes() : outcome.results.front().value;
    return end_with(End::kConflict);
  }
  if (outcome.code == kv::ResultCode::kFenced) return end_with(End::kFenced);
  if (outcome.code == kv::ResultCode::kTooLarge) return end_with(End::kTooLarge);
  if (outcome.code == kv::ResultCode::kConditionFailed) {
    const auto certain = static_cast<uint64_t>(service::Refutation::kCertain);
    // This is more useful to know than a conflict in another range.
    if (end_ == End::kConflict) end_ = End::kLocked;
    return end_with(outcome.revision.value == certain ? End::kMustFail : End::kMayFail);
  }
  if (outcome.code != kv::ResultCode::kApplied) {
    error_ = {StatusCode::kInternal, "a range has refused a malformed lock"};
    return end_with(End::kError);
  }
  if (!id_) id_ = kv::TxnId{std::string(plan_->home), outcome.revision};
  if (!piece.end.empty()) take(piece, std::move(outcome));
}

void Attempt::refused(const Piece& piece, const RangeReply& reply) {
  const service::Error& error = reply.error();
  if (error.reason == service::kRangeMoved) {
    plan_->borders.insert({reply.range.start, reply.range.end});
  }
  // Resending a lock step is safe, because the range recognizes the locks that it already holds for
  // this transaction. Resending the begin step is not: the id is the revision of that entry, so a
  // second copy would start a second transaction. In that case this attempt fails, and the sweeper
  // aborts the record if there is one.
  Task again = [self = shared_from_this(), piece] {
    MR_ASSERT(self->under_way_ > 0);
    --self->under_way_;
    self->divide(piece.start, piece.end);
    self->send_open();
  };
  // A count may have locked only the beginning of its span. After a split, the upper range would
  // then not recognize the step, which would wait for its own locks.
  const bool may_pass = error.reason == service::kRangeMoved ||
                        (leaves_doubt(error) && plan_->transaction.counted_keys() == 0);
  if (id_ && may_pass && end_ == End::kLocked && ranges_.pause(retry_, std::move(again))) {
    ++under_way_;
    return;
  }
  // The step may have been applied despite the error, so the abort must cover its keys. A range
  // without a leader is left out, because an abort that waits for it keeps this attempt running. If
  // an earlier copy of the step has left a lock there, the sweeper removes it.
  if (id_ && error.reason != service::kNoLeader) parts_.push_back({piece.start, piece.end});
  if (end_ == End::kLocked) {
    error_ = error;
    failed_range_ = reply.range;
  }
  end_with(End::kError);
}

void Attempt::take(const Piece& piece, kv::Outcome outcome) {
  retry_.progress();
  parts_.push_back({piece.start, piece.end});
  parts_.back().revision = outcome.revision;
  // Each range evaluates the comparisons of its own keys, and all of them must hold.
  succeeded_ = succeeded_ && outcome.succeeded;
  size_t taken = 0;
  const auto spread = [&](const std::vector<kv::Operation>& branch, auto& results) {
    for (size_t i = 0; i < branch.size(); ++i) {
      if (!piece.has(branch[i].key) || taken++ >= outcome.results.size()) continue;
      results[i] = std::move(outcome.results[taken - 1]);
      read_bytes_.add_value(results[i].value.size());
    }
  };
  spread(plan_->transaction.then, then_);
  spread(plan_->transaction.otherwise, otherwise_);
  for (size_t i = 0; i < counted_.size(); ++i) {
    const kv::Compare& compare = plan_->transaction.compares[i];
    if (!compare.is_count() || !piece.has(compare) || taken++ >= outcome.results.size()) continue;
    counted_[i] += outcome.results[taken - 1].revision.value;
    if (counted_[i] > compare.count) succeeded_ = false;
  }
  // The other keys cannot change the outcome. Under contention most transactions end like this, and
  // the next one waits for their locks.
  if (!succeeded_ && plan_->transaction.otherwise.empty()) open_.clear();
  if (taken != outcome.results.size()) {
    error_ = {StatusCode::kInternal, "a range has returned unexpected results for a lock"};
    end_with(End::kError);
  }
  if (read_bytes_.is_too_large()) end_with(End::kTooLarge);
  // The values are kept while the attempt waits for further locks, which can take seconds.
  if (end_ == End::kLocked && read_bytes_.total() >= kChargedBytesMin &&
      !read_memory_.resize(read_bytes_.total())) {
    error_ = {StatusCode::kOverloaded, admission::no_memory().message()};
    end_with(End::kError);
  }
}

void Attempt::end_with(End end) {
  if (end_ == End::kLocked) end_ = end;
}

kv::Outcome Attempt::take_outcome() {
  MR_ASSERT(end_ == End::kLocked);
  MR_ASSERT(under_way_ == 0);
  kv::Outcome outcome;
  outcome.succeeded = succeeded_ && may_counts_hold({});
  outcome.results = std::move(outcome.succeeded ? then_ : otherwise_);
  return outcome;
}

kv::Step Attempt::take_decide() {
  MR_ASSERT(end_ == End::kLocked);
  MR_ASSERT(is_short());
  kv::Outcome others;
  const auto place = [&](size_t branch, const auto& operations, auto& results) {
    for (size_t i = 0; i < operations.size(); ++i) {
      const bool is_at_home = at_home_.has(operations[i].key);
      places_ += (is_at_home ? kv::Step::kAtHome : kv::Step::kElsewhere)[branch];
      if (!is_at_home) others.results.push_back(std::move(results[i]));
    }
  };
  place(0, plan_->transaction.then, then_);
  place(1, plan_->transaction.otherwise, otherwise_);
  other_results_ = kv::encode_outcome(others, LogIndex()).data;
  return {.kind = kv::Step::Kind::kDecide,
          .id = *id_,
          .coordinator = {ranges_.service.node(), number()},
          .part = part_in(at_home_),
          .decision = {succeeded_ && may_counts_hold(at_home_), parts_},
          .answer = other_results_,
          .places = places_,
          .shares = true};
}

}  // namespace multiraft::keyspace
