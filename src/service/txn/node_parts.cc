// The part of NodeService for reads of several ranges, and for turns and reservations.

#include <algorithm>
#include <memory>
#include <utility>

#include "base/coverage.h"
#include "service/authorization.h"
#include "service/loss_gate.h"
#include "service/node_reading.h"
#include "service/patience.h"
#include "service/txn/lock_queue.h"

namespace multiraft::service {
namespace {

/// Joining the lines of more keys is a large task for the worker.
constexpr size_t kFewSelectors = 16;

host::ReadPermit refused_permit(Status why) {
  host::ReadPermit permit;
  permit.status = std::move(why);
  return permit;
}

bool is_part_locked(const Reply<PartAnswer>& reply) {
  return reply.is_ok() && reply.value().part.state == kv::PartRows::State::kLocked;
}

}  // namespace

// -- Turns.

void NodeService::permit_at_leader(const Account& account, GroupId range, PermitDone done) {
  await_leader(*context_.host, account, range,
               [this, done = std::move(done)](host::ReadPermit permit) mutable {
                 // Without a leader the queue here will do.
                 if (permit.status && permit.leader && permit.leader.node() != context_.node) {
                   permit.status = Status(StatusCode::kWrongNode, "another node leads");
                 }
                 done(std::move(permit));
               });
}

void NodeService::take_turn(const Account& account, GroupId range, Selectors keys,
                            const Reservation& reservation,
                            Callback<void(host::ReadPermit, uint64_t)> done) {
  const uint32_t worker = context_.host->worker_of(range);
  // Writes that were proposed before a reservation arrived have passed no line.
  const auto options = std::make_shared<ReadOptions>(Consistency::kLocal);
  auto enqueue = [this, account, range, worker, keys = std::move(keys), reservation, options,
                  done = std::move(done)](const host::ReadPermit& first) mutable {
    if (!first.status) return done(first, 0);
    const auto size =
        keys->size() > kFewSelectors ? admission::Size::kLarge : admission::Size::kSmall;
    auto join = [this, account, range, worker, keys = std::move(keys), reservation, options,
                 reader = kv::reader_of(*first.state_machine),
                 done = std::move(done)](const Status& status) mutable {
      if (!status) return done(refused_permit(status), 0);
      admission::Meter::count(keys->size() * admission::kRowCost);
      env::Executor& executor = context_.host->executor(worker);
      if (reservation.id != 0) {
        executor.post([this, range, options, reader] {
          if (const auto replica = context_.host->glance(range); replica && replica->leads) {
            options->min_index = LogIndex(reader->descriptor().revision_at(replica->last).value);
          }
        });
      }
      LockQueue::Granted read = [this, account, range, keys, reservation, options,
                                 done = std::move(done)](Result<uint64_t> turn) mutable {
        if (turn.status().code() == StatusCode::kWrongNode) {
          return take_turn(account, range, keys, reservation, std::move(done));
        }
        if (!turn) return done(refused_permit(turn.status()), 0);
        permit(patience_of(account), range, *options,
               [id = *turn, done = std::move(done)](host::ReadPermit later) mutable {
                 done(std::move(later), id);
               });
      };
      context_.lock_queues[worker]->take_turn(account, range, std::move(reader), std::move(keys),
                                              reservation,
                                              env::posted_to(executor, std::move(read)));
    };
    context_.admission->scheduler(worker).run(account, size, std::move(join));
  };
  permit_at_leader(account, range, std::move(enqueue));
}

void NodeService::end_turn(GroupId range, uint64_t id) const {
  if (id == 0) return;
  const uint32_t worker = context_.host->worker_of(range);
  context_.host->executor(worker).post(
      [queue = context_.lock_queues[worker], range, id] { queue->end_turn(range, id); });
}

// -- Parts.

Result<PartAnswer> NodeService::fetch_part(const Account& account, GroupId range,
                                           const PartRequest& request, GroupFeed* feed,
                                           const kv::KvReader& reader, kv::ReadTier tier) const {
  if (account.memory()->exhausted()) return admission::no_memory();
  admission::Meter::count(admission::kRowCost * request.selectors.size());
  Result<kv::PartRows> part = reader.read_part(request.selectors, request.bytes_max, tier);
  if (!part) return part.status();
  if (request.action == PartRequest::Action::kGuess) {
    admission::Meter::count(part->bytes());
  } else if (!request.selectors.empty()) {
    count_read(range, request.selectors.front().start, part->bytes());
  }
  confirm(request, range, feed != nullptr ? &feed->history() : nullptr, *part);
  Result<admission::Charge> charge = account.charge(part->bytes());
  if (!charge) return charge.status();
  return PartAnswer{std::move(*part), false, std::move(*charge)};
}

void NodeService::read_part(const Caller& caller, GroupId range,
                            std::shared_ptr<const PartRequest> request,
                            Callback<void(Reply<PartAnswer>)> done) {
  using Action = PartRequest::Action;
  using PartDone = Callback<void(Reply<PartAnswer>)>;
  if (Refusal refused = authorize(caller, auth::Role::kAdmin)) return done({*refused});
  const Account& account = caller.account;
  const auto is_closed = [&](const kv::Selector& keys) {
    return is_span_restoring(context_, range, keys.start, keys.claim().behind()) ||
           loss_in_span(context_, range, keys.start, keys.claim().behind()) != 0;
  };
  if ((is_restoring(context_) || context_.controller->has_lost_keys()) &&
      std::ranges::any_of(request->selectors, is_closed)) {
    return done({PartAnswer{{kv::PartRows::State::kRefused}}});
  }
  const auto fetch_with = [this, range, request](std::shared_ptr<GroupFeed> feed) {
    return [this, range, request, feed = std::move(feed)](
               const Account& payer, const kv::KvReader& reader, kv::ReadTier tier) {
      return fetch_part(payer, range, *request, feed.get(), reader, tier);
    };
  };
  if (request->action == Action::kShorten) {
    return permit_at_leader(account, range,
                            [this, range, reservation = request->reservation,
                             done = std::move(done)](const host::ReadPermit& permit) mutable {
                              if (!permit.status)
                                return refuse_read(range, {}, permit, std::move(done));
                              context_.lock_queues[context_.host->worker_of(range)]->end_turn(
                                  range, reservation.id, reservation.hold_ms);
                              reply_on(executor_, std::move(done),
                                       {PartAnswer{{kv::PartRows::State::kUnchanged}}});
                            });
  }
  if (request->action == Action::kReserve) {
    auto read = [this, account, range, fetch = fetch_with(nullptr), done = std::move(done)](
                    const host::ReadPermit& permit, uint64_t turn) mutable {
      PartDone reserved = [this, range, turn,
                           done = std::move(done)](Reply<PartAnswer> reply) mutable {
        if (reply.is_ok()) {
          std::get<PartAnswer>(reply.result).is_reserved = turn != 0;
        } else {
          end_turn(range, turn);
        }
        done(std::move(reply));
      };
      reading(account, range, {}, Effort::kSomeKeys, std::move(fetch), std::move(reserved))(permit);
    };
    return take_turn(account, range, {request, &request->selectors}, request->reservation,
                     std::move(read));
  }
  const bool is_probe = request->selectors.empty();
  const bool guesses = request->action == Action::kGuess;
  const ReadOptions options = guesses ? Consistency::kLocal : Consistency::kLinearizable;
  auto read = [this, account, range, guesses, fetch_with, request,
               done = std::move(done)](const host::ReadPermit& permit) mutable {
    const PartRequest::Earlier& earlier = request->earlier;
    std::shared_ptr<GroupFeed> feed;
    if (earlier.range && permit.status) {
      const Position position = position_of(range, permit);
      const kv::Revision revision(position.index.value);
      if (needs_history(*request)) feed = context_.watch_feed->open(range, revision);
      // Every write and every lock is an entry, so this range still has what was read.
      if (earlier.range == range && earlier.revision == revision && !request->selectors.empty()) {
        MR_COVERAGE("service: a read is confirmed by the revision of its range");
        context_.on_range_read(range, request->selectors.front().start, earlier.bytes);
        PartAnswer unchanged{{kv::PartRows::State::kUnchanged, earlier.version, revision}};
        return reply_on(executor_, std::move(done), {std::move(unchanged), position});
      }
    }
    auto fetch = fetch_with(std::move(feed));
    Selectors keys(request, &request->selectors);
    PartDone answered = [this, account, range, guesses, fetch, keys = std::move(keys),
                         done = std::move(done)](Reply<PartAnswer> reply) mutable {
      if (guesses || !is_part_locked(reply)) return done(std::move(reply));
      read_in_turn(account, range, std::move(keys), Effort::kSomeKeys, std::move(fetch),
                   std::move(done));
    };
    reading(account, range, {}, Effort::kSomeKeys, std::move(fetch), std::move(answered))(permit);
  };
  host::Patience patience = patience_of(account);
  patience.needs_state = !is_probe;
  permit(patience, range, options, std::move(read));
}

}  // namespace multiraft::service
