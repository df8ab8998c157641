#pragma once
// The templates of NodeService that run a read on the worker or the pool, and answer it.

#include <memory>
#include <utility>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "kv/reader_of.h"
#include "service/fence_gate.h"
#include "service/node_service.h"
#include "service/replies.h"
#include "service/restore_gate.h"
#include "service/store_guard.h"

namespace multiraft::service {

/// A refusal follows a chain of splits this far.
inline constexpr int kDescendantsMax = 7;

/// The revision of the state that may be read. It can differ from the log index, because revisions
/// continue when a range is split, and when a backup is restored.
inline kv::Revision revision_of(GroupId group, const host::ReadPermit& permit) {
  if (!permit.status || group == GroupId()) return kv::Revision(permit.applied_index.value);
  return kv::reader_of(*permit.state_machine)->descriptor().revision_at(permit.applied_index);
}

inline Position position_of(GroupId group, const host::ReadPermit& permit) {
  return {permit.term, LogIndex(revision_of(group, permit).value), permit.leader.node()};
}

template <class IsClosed>
void NodeService::permit_open(const host::Patience& patience, GroupId group,
                              const ReadOptions& options, IsClosed is_closed, PermitDone done) {
  auto check = [this, patience, group, options, is_closed = std::move(is_closed),
                done = std::move(done)](const host::ReadPermit& permit) mutable {
    if (!is_closed(restore_mark_of(group, permit))) return done(permit);
    reopen_group(
        context_, executor_, group,
        [this, patience, group, options, is_closed, done = std::move(done)](bool is_open) mutable {
          if (is_open) {
            return permit_open(patience, group, options, is_closed, std::move(done));
          }
          host::ReadPermit refusal;
          refusal.status = closed_keys_status();
          done(std::move(refusal));
        });
  };
  permit(patience, group, options, std::move(check));
}

template <class T>
void NodeService::refuse_moved(GroupId range, const Position& position,
                               Callback<void(Reply<T>)> done) {
  if (!is_range_group(range)) {
    // Only a store refuses the keys of an explicit group.
    return reply_on(executor_, std::move(done), {is_a_store(range), position});
  }
  learn_borders(range, kDescendantsMax, range_moved(),
                [position, done = std::move(done)](Error error) mutable {
                  done({std::move(error), position});
                });
}

template <class T>
void NodeService::refuse_read(GroupId group, const ReadOptions& options,
                              const host::ReadPermit& permit, Callback<void(Reply<T>)> done) {
  const Position position = position_of(group, permit);
  const Status& status = permit.status;
  if (is_closed_keys_status(status)) return answer<T>(group, position, status, std::move(done));
  if (status.code() == StatusCode::kWrongNode) {
    return on(executor_, [this, group, leader = position.leader, done = std::move(done)]() mutable {
      done({at_leader(group, leader)});
    });
  }
  if (status.code() == StatusCode::kConflict && is_range_group(group)) {
    return refuse_moved(group, position, std::move(done));
  }
  if (status.code() == StatusCode::kUnavailable && !host::is_only_here(status) &&
      (options.staleness_ns_max || options.min_index)) {
    return reply_on(executor_, std::move(done),
                    {Error{status.code(), status.message(), {}, "too_stale"}, position});
  }
  on(executor_, [this, group, why = status, position, done = std::move(done)]() mutable {
    finder_.refuse(GroupFinder::kKeys, group, why, std::move(done), position);
  });
}

template <class T>
void NodeService::answer(GroupId group, const Position& position, Result<T> value,
                         Callback<void(Reply<T>)> done) {
  if (value) return reply_on(executor_, std::move(done), {std::move(*value), position});
  if (value.status().code() == StatusCode::kConflict) {
    return refuse_moved(group, position, std::move(done));
  }
  if (const uint64_t fence = kv::fence_of(value.status())) {
    return refuse_at_fence(context_, executor_, group, fence, std::move(done));
  }
  if (kv::is_pin_missing(value.status())) {
    return reply_on(executor_, std::move(done), {snapshot_expired(), position});
  }
  Error error =
      is_closed_keys_status(value.status()) ? restoring_error(context_) : to_error(value.status());
  reply_on(executor_, std::move(done), {std::move(error), position});
}

template <class T, class Fetch>
void NodeService::read_on_pool(const Account& account, GroupId group,
                               std::shared_ptr<const kv::KvReader> reader, const Position& position,
                               Fetch fetch, Callback<void(Reply<T>)> done) {
  auto value = std::make_shared<Result<T>>(T());
  Task read = [account, value, reader = std::move(reader), fetch = std::move(fetch)] {
    *value = fetch(account, *reader, kv::ReadTier::kAny);
  };
  context_.admission->read_pool().run(
      account, std::move(read),
      [this, group, value, position, done = std::move(done)](const Status& status) mutable {
        answer<T>(group, position, status ? std::move(*value) : Result<T>(status), std::move(done));
      });
}

// The permit is still valid in a later turn and on the pool: the state only advances, and the
// reader reports it if the replica is gone.
template <class T, class Fetch>
auto NodeService::reading(Account account, GroupId group, const ReadOptions& options, Effort effort,
                          Fetch fetch, Callback<void(Reply<T>)> done) {
  return [this, account = std::move(account), group, options, effort, fetch = std::move(fetch),
          done = std::move(done)](const host::ReadPermit& permit) mutable {
    if (!permit.status) return refuse_read(group, options, permit, std::move(done));
    const Position position = position_of(group, permit);
    std::shared_ptr<const kv::KvReader> reader = kv::reader_of(*permit.state_machine);
    if (effort == Effort::kPoolOnly) {
      return read_on_pool(account, group, std::move(reader), position, std::move(fetch),
                          std::move(done));
    }
    auto read = [this, account, group, position, reader = std::move(reader),
                 fetch = std::move(fetch), done = std::move(done)](const Status& status) mutable {
      Result<T> value = status ? fetch(account, *reader, kv::ReadTier::kCached) : Result<T>(status);
      if (!value && value.status().code() == StatusCode::kUnavailable) {
        return read_on_pool(account, group, std::move(reader), position, std::move(fetch),
                            std::move(done));
      }
      answer<T>(group, position, std::move(value), std::move(done));
    };
    const auto size = effort == Effort::kOneKey ? admission::Size::kSmall : admission::Size::kLarge;
    context_.admission->scheduler(context_.host->worker_of(group))
        .run(account, size, std::move(read));
  };
}

// The state here has only advanced since the read had its permit, so it needs no further one.
template <class T, class Fetch>
void NodeService::read_in_turn(const Account& account, GroupId range, Selectors keys, Effort effort,
                               Fetch fetch, Callback<void(Reply<T>)> done) {
  auto read = [this, account, range, effort, fetch = std::move(fetch), done = std::move(done)](
                  const host::ReadPermit& permit, uint64_t turn) mutable {
    if (turn != 0) MR_COVERAGE("service: read takes a turn");
    Callback<void(Reply<T>)> end = [this, range, turn,
                                    done = std::move(done)](Reply<T> reply) mutable {
      end_turn(range, turn);
      done(std::move(reply));
    };
    reading<T>(account, range, {}, effort, std::move(fetch), std::move(end))(permit);
  };
  take_turn(account, range, std::move(keys), {}, std::move(read));
}

}  // namespace multiraft::service
