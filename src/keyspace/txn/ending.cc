#include "keyspace/txn/ending.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"

namespace multiraft::keyspace {
namespace {

struct Delivery {
  RangeCaller& ranges;
  std::string key;
  SharedBytes step;
  Retry retry;
  RangeCaller::Done done;
};

void try_delivery(const std::shared_ptr<Delivery>& delivery) {
  send_step(delivery->ranges, delivery->ranges.accounts->background(), delivery->key,
            delivery->step, [delivery](RangeReply reply) {
              if (reply.is_ok() || !delivery->ranges.pause(
                                       delivery->retry, [delivery] { try_delivery(delivery); })) {
                delivery->done(std::move(reply));
              }
            });
}

/// Sends kFinish to all parts at once. A part whose range has split since is finished one range
/// after the other. Any finish may be resent, because the first copy removes the locks it applies.
class Finisher : public std::enable_shared_from_this<Finisher> {
 public:
  /// `done` learns whether every part has confirmed.
  Finisher(RangeCaller& ranges, kv::TxnId id, bool succeeded, Callback<void(bool)> done)
      : ranges_(ranges), id_(std::move(id)), succeeded_(succeeded), done_(std::move(done)) {}

  void start(std::vector<kv::TxnPart> parts) {
    MR_ASSERT(open_ == 0);
    // The extra count keeps `done_` from running before all parts are sent.
    open_ = parts.size() + 1;
    for (kv::TxnPart& part : parts) send(std::move(part), {}, Retry(ranges_.options.patience_ns));
    close(true);
  }

 private:
  /// `border` is one that another node has reported, or empty.
  void send(kv::TxnPart rest, const std::string& border, Retry retry) {
    kv::TxnPart piece = rest;
    const auto end_at = [&piece](const std::string& key) {
      if (piece.start < key && key < piece.end) piece.end = key;
    };
    if (const auto range = ranges_.service.ranges().find(rest.start)) end_at(range->end);
    end_at(border);
    const kv::Step step{
        .kind = kv::Step::Kind::kFinish, .id = id_, .decision = {succeeded_, {piece}}};
    send_step(ranges_, ranges_.accounts->background(), piece.start, kv::encode_step(step),
              [self = shared_from_this(), rest = std::move(rest), end = piece.end,
               retry](const RangeReply& reply) mutable {
                self->answered(std::move(rest), std::move(end), retry, reply);
              });
  }

  void answered(kv::TxnPart rest, std::string end, Retry retry, const RangeReply& reply) {
    if (!reply.is_ok()) {
      const auto kept = std::make_shared<Retry>(retry);
      Task again = [self = shared_from_this(), rest = std::move(rest), border = reply.range.end,
                    kept] { self->send(rest, border, *kept); };
      if (!ranges_.pause(*kept, std::move(again))) close(false);
      return;
    }
    if (outcome_of(reply).code != kv::ResultCode::kApplied) return close(false);
    if (end == rest.end) return close(true);
    rest.start = std::move(end);
    retry.progress();
    send(std::move(rest), {}, retry);
  }

  void close(bool is_confirmed) {
    MR_ASSERT(open_ > 0);
    all_confirmed_ = all_confirmed_ && is_confirmed;
    if (--open_ == 0) done_(all_confirmed_);
  }

  RangeCaller& ranges_;
  const kv::TxnId id_;
  const bool succeeded_;
  Callback<void(bool)> done_;
  size_t open_ = 0;
  bool all_confirmed_ = true;
};

}  // namespace

void send_step(RangeCaller& ranges, const admission::Account& account, std::string_view key,
               SharedBytes step, RangeCaller::Done done, uint64_t reservation) {
  RangeRequest request{RangeRequest::Kind::kStep, std::string(key), std::move(step)};
  Caller caller = Caller::unrestricted(account);
  caller.reservation = reservation;
  ranges.call(caller, std::move(request), RangeCaller::Repeat::kUnreached, std::move(done));
}

void deliver_step(RangeCaller& ranges, const kv::Step& step, RangeCaller::Done done) {
  try_delivery(
      std::make_shared<Delivery>(Delivery{ranges, std::string(step.key()), kv::encode_step(step),
                                          Retry(ranges.options.patience_ns), std::move(done)}));
}

bool is_majority_silent(const RangeCaller& ranges, GroupId range) {
  const std::vector<service::MemberAddress> members = ranges.service.members_of(range);
  const auto silent = std::ranges::count_if(members, [&](const service::MemberAddress& member) {
    return member.node != ranges.service.node() && ranges.peers.is_silent(member.node);
  });
  return silent > 0 && 2 * silent >= std::ssize(members);
}

bool leaves_doubt(const service::Error& error) {
  return error.code == StatusCode::kUnknownOutcome || error.code == StatusCode::kInternal ||
         error.code == StatusCode::kIoError || error.code == StatusCode::kCorruption;
}

void complete(RangeCaller& ranges, kv::TxnId id, kv::Decision decision, Task done,
              std::shared_ptr<const void> kept) {
  auto forget = [&ranges, id, done = std::move(done),
                 kept = std::move(kept)](bool are_finished) mutable {
    // The record must outlive every lock of the decision. Without it a sweeper would take a
    // remaining lock for that of an aborted transaction, and drop a committed write.
    if (!are_finished) return done();
    ranges.forgets.add(std::move(id), std::move(done));
  };
  std::make_shared<Finisher>(ranges, std::move(id), decision.succeeded, std::move(forget))
      ->start(std::move(decision.parts));
}

void drop_locks(RangeCaller& ranges, kv::TxnId id, std::vector<kv::TxnPart> locks, Task done) {
  // No lock has revision 0, so these finish steps write nothing.
  for (kv::TxnPart& part : locks) part.revision = {};
  std::make_shared<Finisher>(ranges, std::move(id), false, [done = std::move(done)](bool) mutable {
    done();
  })->start(std::move(locks));
}

void settle(RangeCaller& ranges, kv::TxnId id, std::vector<kv::TxnPart> locks,
            Callback<void(const RangeReply&)> found, Task done) {
  const kv::Step abort{.kind = kv::Step::Kind::kAbort, .id = id};
  deliver_step(ranges, abort,
               [&ranges, id = std::move(id), locks = std::move(locks), found = std::move(found),
                done = std::move(done)](const RangeReply& reply) mutable {
                 if (found) found(reply);
                 // Only the home range knows whether the transaction has committed. Without its
                 // response the locks must stay, and a sweeper tries again later.
                 if (!reply.is_ok()) return done();
                 const kv::Outcome& outcome = outcome_of(reply);
                 if (std::optional<kv::Decision> decision = kv::decision_of(outcome)) {
                   return complete(ranges, std::move(id), std::move(*decision), std::move(done));
                 }
                 // Locks are dropped only if the response clearly says that the record is gone. A
                 // result that does not decode could be a decision.
                 const bool has_ended = outcome.code == kv::ResultCode::kEnded ||
                                        outcome.code == kv::ResultCode::kApplied;
                 if (!has_ended || !outcome.results.empty()) return done();
                 drop_locks(ranges, std::move(id), std::move(locks), std::move(done));
               });
}

}  // namespace multiraft::keyspace
