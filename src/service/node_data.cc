// The part of NodeService that reads keys.

#include <algorithm>
#include <functional>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "kv/command.h"
#include "kv/reader_of.h"
#include "kv/txn/step.h"
#include "kv/txn/txn_table.h"
#include "service/authorization.h"
#include "service/history/cut_stage.h"
#include "service/index_wait.h"
#include "service/loss_gate.h"
#include "service/node_reading.h"
#include "service/patience.h"
#include "service/replies.h"
#include "service/restore_gate.h"
#include "service/store_guard.h"
#include "service/trust_gate.h"
#include "service/txn/lock_wait.h"
#include "service/watch/changed_since.h"

namespace multiraft::service {
namespace {

/// How long a read waits for data that is not here yet; the same as in the host.
constexpr int64_t kReadTimeoutNs = 5 * env::kSecond;
/// How often a read that waits for an index checks whether the replica has become weak.
constexpr int64_t kIndexLookNs = 250 * env::kMillisecond;

/// A restore replaces no key and admits no write, so a value that exists is final. Only the absence
/// of a key or of its group proves nothing.
bool is_valid_during_restore(const Reply<ReadAnswer>& reply) {
  return reply.is_ok() ? reply.value().value.has_value()
                       : reply.error().code != StatusCode::kNoSuchGroup;
}

size_t bytes_of(const WriteAnswer& answer) {
  size_t bytes = 0;
  for (const kv::OperationResult& result : answer.outcome.results) bytes += result.value.size();
  return bytes;
}

}  // namespace

// -- Choosing the state to read.

void NodeServiceContext::read_trusted(GroupId group, host::ReadMode mode,
                                      Callback<void(host::ReadPermit)> done,
                                      const host::Patience& patience) const {
  const ReplicaTrust trust = replica_trust(group);
  if (trust == ReplicaTrust::kTrusted) {
    return host->read_within(patience, group, mode, std::move(done));
  }
  host->executor(host->worker_of(group)).post([group, trust, done = std::move(done)]() mutable {
    host::ReadPermit refusal;
    refusal.status =
        trust == ReplicaTrust::kWrong
            ? Status(StatusCode::kNotFound, "the replica here differs from the majority")
            : tie_status(group);
    done(std::move(refusal));
  });
}

void NodeService::permit(const host::Patience& patience, GroupId group, const ReadOptions& options,
                         PermitDone done) {
  if (options.is_unverified) {
    return context_.host->read_within(patience, group, Consistency::kLocal, std::move(done));
  }
  if (options.snapshot != 0) {
    // A weak replica may well have the snapshot, but its rows are on a disk that may be stalled.
    done = [done = std::move(done)](host::ReadPermit permit) mutable {
      if (permit.status && permit.is_weak) {
        permit.status = host::only_here(
            {StatusCode::kUnavailable, "this node does not keep up with the snapshot's range"});
      }
      done(std::move(permit));
    };
  }
  if (options.consistency == Consistency::kLocal &&
      (options.staleness_ns_max || options.min_index)) {
    return permit_recent(patience, group, options, std::move(done));
  }
  context_.read_trusted(group, options.consistency, std::move(done), patience);
}

void NodeService::permit_recent(const host::Patience& patience, GroupId group,
                                const ReadOptions& options, PermitDone done) {
  const env::MonotonicTime now = context_.clock->now();
  const auto served = [this, patience, group, options](const host::ReadPermit& permit,
                                                       PermitDone to) {
    if (permit.status && revision_of(group, permit).value < options.min_index.value) {
      return await_index(patience, group, options, permit, std::move(to));
    }
    to(permit);
  };
  context_.read_trusted(
      group, host::ReadMode::kLocal,
      [this, patience, group, options, now, served,
       done = std::move(done)](const host::ReadPermit& permit) mutable {
        const bool recent =
            !options.staleness_ns_max || permit.current_at >= now + -*options.staleness_ns_max;
        if (recent || !permit.status) return served(permit, std::move(done));
        // Nothing was heard of the leader for too long, or this replica leads but
        // was not confirmed recently.
        context_.host->read_within(
            patience, group, host::ReadMode::kLinearizable,
            [served, done = std::move(done)](const host::ReadPermit& confirmed) mutable {
              served(confirmed, std::move(done));
            });
      },
      patience);
}

void NodeService::await_index(const host::Patience& patience, GroupId group,
                              const ReadOptions& options, const host::ReadPermit& permit,
                              PermitDone done) {
  MR_COVERAGE("service: read waits for its index");
  const env::MonotonicTime now = context_.clock->now();
  host::Patience limited = patience;
  limited.deadline = std::min(now + kReadTimeoutNs, patience.deadline);
  if (permit.is_weak || now >= limited.deadline) {
    host::ReadPermit late;
    late.status = Status(StatusCode::kUnavailable, "the state of this node did not reach index " +
                                                       to_string(options.min_index) + " in time");
    if (permit.is_weak) late.status = host::only_here(late.status);
    late.leader = permit.leader;
    return done(std::move(late));
  }
  auto look = [this, limited, group, options,
               done = std::move(done)](const host::ReadPermit& later) mutable {
    if (!later.status || revision_of(group, later).value >= options.min_index.value) {
      return done(later);
    }
    await_index(limited, group, options, later, std::move(done));
  };
  on(executor_, [this, group, index = kv::Revision(options.min_index.value),
                 until = std::min(now + kIndexLookNs, limited.deadline),
                 feed = context_.watch_feed->open(group, revision_of(group, permit)),
                 look = std::move(look)]() mutable {
    auto read = [this, group, look = std::move(look)](bool = false) mutable {
      context_.host->read(group, host::ReadMode::kLocal, std::move(look));
    };
    // The feed disagrees with the permit, and may go on doing so. Reading at once would then spin.
    if (feed->closed() || feed->history().end().applied >= index) {
      executor_.run_at(context_.clock->now() + env::kMillisecond / 4, std::move(read));
    } else {
      wait_for_index(std::move(feed), index, executor_, until, std::move(read));
    }
  });
}

void NodeService::count_read(GroupId group, std::string_view key, size_t bytes) const {
  admission::Meter::count(bytes);
  if (is_range_group(group)) context_.on_range_read(group, key, bytes);
}

// -- One key.

void NodeService::read(const Caller& caller, GroupId group, std::string key,
                       const ReadOptions& options, Callback<void(Reply<ReadAnswer>)> done) {
  if (Refusal refused = authorize(caller, group, auth::Interval::key(auth::Role::kReader, key))) {
    return done({*refused});
  }
  if (is_closed_store(*context_.controller, group)) return done({is_a_store(group)});
  if (const uint64_t fence = loss_at_key(context_, group, key)) {
    return refuse_lost_keys(context_, executor_, fence, std::move(done),
                            std::bind_front(&NodeService::read, this, caller, group, key, options));
  }
  if (is_key_restoring(context_, group, key)) {
    done = [this, caller, group, key, options,
            done = std::move(done)](Reply<ReadAnswer> reply) mutable {
      if (is_valid_during_restore(reply)) return done(std::move(reply));
      refuse_while_restoring(
          context_, executor_, std::move(done),
          std::bind_front(&NodeService::read, this, caller, group, key, options));
    };
  }
  read_key(caller.account, group, std::move(key), options, std::move(done));
}

void NodeService::read_key(Account account, GroupId group, std::string key,
                           const ReadOptions& options, Callback<void(Reply<ReadAnswer>)> done) {
  const host::Patience patience = patience_of(account);
  permit(patience, group, options,
         [this, account = std::move(account), group, options, key = std::move(key),
          done = std::move(done)](const host::ReadPermit& permit) mutable {
           if (restore_mark_of(group, permit).closes_key(key)) {
             done = [this, account, group, key, options,
                     done = std::move(done)](Reply<ReadAnswer> reply) mutable {
               if (is_valid_during_restore(reply)) return done(std::move(reply));
               reopen_or_refuse(
                   context_, executor_, group, std::move(done),
                   std::bind_front(&NodeService::read_key, this, account, group, key, options));
             };
           }
           const bool waits = permit.status && heeds_locks(group, options) && !is_free(permit, key);
           const std::string awaited = waits ? key : std::string();
           const bool is_exact = heeds_adds(group, options);
           auto fetch = [this, group, is_exact, snapshot = options.snapshot, key = std::move(key)](
                            const Account& payer, const kv::KvReader& reader,
                            kv::ReadTier tier) -> Result<ReadAnswer> {
             return fetch_key(payer, group, key, snapshot, is_exact, reader, tier);
           };
           if (waits && is_exact && has_adds(permit, awaited)) {
             return read_in_turn(account, group, selectors_of({{awaited}}), Effort::kOneKey,
                                 std::move(fetch), std::move(done));
           }
           auto read =
               reading(account, group, options, Effort::kOneKey, std::move(fetch), std::move(done));
           if (!waits) return read(permit);
           await_locks(context_, account, group, permit, awaited, key_after(awaited),
                       std::move(read));
         });
}

Result<ReadAnswer> NodeService::fetch_key(const Account& account, GroupId group,
                                          std::string_view key, uint64_t snapshot, bool is_exact,
                                          const kv::KvReader& reader, kv::ReadTier tier) const {
  if (account.memory()->exhausted()) return admission::no_memory();
  Result<std::optional<kv::KvValue>> found = snapshot != 0 ? reader.get_at(snapshot, key, tier)
                                             : is_exact    ? reader.get_between_adds(key, tier)
                                                           : reader.get(key, tier);
  if (!found) return found.status();
  std::optional<kv::KvValue>& stored = *found;
  count_read(group, key, key.size() + (stored ? stored->value.size() : 0));
  ReadAnswer read;
  if (!stored) return read;
  Result<admission::Charge> charge = account.charge(stored->value.size());
  if (!charge) return charge.status();
  read.charge = std::move(*charge);
  read.value = std::move(stored->value);
  read.revision = stored->revision;
  if (const kv::WallTime expires_at = stored->expires_at) {
    const auto now_ms = static_cast<uint64_t>(context_.clock->wall_ns() / env::kMillisecond);
    read.expires_at = expires_at;
    read.expires_in_s = expires_at.value > now_ms ? (expires_at.value - now_ms + 999) / 1'000 : 0;
  }
  return read;
}

// -- Several keys from one state.

void NodeService::measure_group(GroupId group, Callback<void(Reply<GroupInfo>)> done) {
  if (group == registry::kRegistryGroup) return group_info(group, std::move(done));  // No keys.
  Callback<void(Reply<uint64_t>)> measured =
      [this, group, done = std::move(done)](const Reply<uint64_t>& size) mutable {
        group_info(group, [size, done = std::move(done)](Reply<GroupInfo> reply) mutable {
          if (reply.is_ok() && size.is_ok())
            std::get<GroupInfo>(reply.result).size_bytes = size.value();
          done(std::move(reply));
        });
      };
  permit({}, group, Consistency::kLocal,
         [this, group, measured = std::move(measured)](const host::ReadPermit& permit) mutable {
           if (!permit.status)
             return answer<uint64_t>(group, {}, permit.status, std::move(measured));
           read_on_pool<uint64_t>(
               context_.admission->background(), group, kv::reader_of(*permit.state_machine), {},
               [](const Account&, const kv::KvReader& reader, kv::ReadTier) {
                 return reader.approximate_bytes();
               },
               std::move(measured));
         });
}

void NodeService::read_transaction(const Caller& caller, GroupId group, SharedBytes command,
                                   Callback<void(Reply<WriteAnswer>)> done) {
  if (Refusal refused = authorize_command(caller, group, command)) return done({*refused});
  if (is_closed_store(*context_.controller, group)) return done({is_a_store(group)});
  if (const uint64_t fence = loss_in_command(context_, group, command)) {
    return refuse_lost_keys(
        context_, executor_, fence, std::move(done),
        std::bind_front(&NodeService::read_transaction, this, caller, group, command));
  }
  if (is_command_restoring(context_, group, command)) {
    auto retry = [this, caller, group, command](auto reply) mutable {
      read_transaction(caller, group, std::move(command), std::move(reply));
    };
    return refuse_while_restoring(context_, executor_, std::move(done), std::move(retry));
  }
  auto is_closed = [command](const kv::RestoreMark& mark) { return closes_command(mark, command); };
  // Counts the values on their way to this thread. `done` makes a text or a message of them, which
  // has a limit of its own.
  const auto charge = std::make_shared<admission::Charge>();
  auto fetch = [this, group, charge, command](const Account& account, const kv::KvReader& reader,
                                              kv::ReadTier tier) -> Result<WriteAnswer> {
    if (account.memory()->exhausted()) return admission::no_memory();
    kv::CommandView view;
    const kv::ResultCode code = kv::decode_command(command.view(), view);
    MR_ASSERT(code == kv::ResultCode::kApplied && view.kind == kv::CommandKind::kTransaction);
    const kv::Transaction& transaction = view.transaction;
    admission::Meter::count(admission::kRowCost *
                            (transaction.compares.size() +
                             std::max(transaction.then.size(), transaction.otherwise.size())));
    Result<kv::Outcome> outcome = reader.read(transaction, tier);
    if (!outcome) return outcome.status();
    if (reader.descriptor().restore.closes(view)) return closed_keys_status();
    WriteAnswer read{std::move(*outcome)};
    const size_t bytes = bytes_of(read);
    count_read(group, kv::remembering_key(transaction), bytes);
    if (is_range_group(group)) context_.on_range_transaction(group, transaction);
    Result<admission::Charge> taken = account.charge(bytes);
    if (!taken) return taken.status();
    *charge = std::move(*taken);
    return read;
  };
  const auto is_locked = [](const Reply<WriteAnswer>& reply) {
    return reply.is_ok() && reply.value().outcome.code == kv::ResultCode::kLocked;
  };
  WriteDone answered = [this, account = caller.account, group, command = std::move(command), fetch,
                        is_locked, done = std::move(done)](Reply<WriteAnswer> reply) mutable {
    if (!is_locked(reply)) return done(std::move(reply));
    kv::CommandView view;
    (void)kv::decode_command(command.view(), view);
    WriteDone last = [fetch, is_locked, done = std::move(done)](Reply<WriteAnswer> again) mutable {
      done(is_locked(again) ? Reply<WriteAnswer>{range_moved()} : std::move(again));
    };
    read_in_turn(account, group, selectors_of(kv::claims_of(view.transaction)), Effort::kSomeKeys,
                 std::move(fetch), std::move(last));
  };
  const ReadOptions options = Consistency::kLinearizable;
  permit_open(patience_of(caller.account), group, options, std::move(is_closed),
              reading<WriteAnswer>(caller.account, group, options, Effort::kSomeKeys,
                                   std::move(fetch), std::move(answered)));
}

// -- Cuts and feeds.

void NodeService::take_part(CutRequest request, Callback<void(RoundReports)> done) {
  run_cut_stage(context_, executor_, std::move(request), std::move(done));
}

void NodeService::read_changes(const Caller& caller, GroupId range, kv::ChangesRequest request,
                               const ReadOptions& options,
                               Callback<void(Reply<ChangesAnswer>)> done) {
  if (Refusal refused =
          authorize(caller, range, {auth::Role::kReader, request.start, request.end})) {
    return done({*refused});
  }
  request.snapshot = options.snapshot;
  request.list_keys = [&feeds = *context_.watch_feed, range, after = request.after](
                          Span keys, kv::Revision through) {
    return list_changed_keys(feeds, range, keys, after, through);
  };
  auto fetch = [request = std::move(request)](const Account& account, const kv::KvReader& reader,
                                              kv::ReadTier) -> Result<ChangesAnswer> {
    if (account.memory()->exhausted()) return admission::no_memory();
    Result<kv::ChangesPage> page = reader.changes(request);
    if (!page) return page.status();
    const size_t bytes = bytes_of(*page);
    admission::Meter::count(bytes);
    Result<admission::Charge> charge = account.charge(bytes);
    if (!charge) return charge.status();
    return ChangesAnswer{std::move(*page), std::move(*charge)};
  };
  permit(patience_of(caller.account), range, options,
         reading(caller.account, range, options, Effort::kPoolOnly, std::move(fetch),
                 std::move(done)));
}

}  // namespace multiraft::service
