#pragma once
// Keeps requests away from the keys of an unfinished restore, which would otherwise look missing.
// Without such a restore, each check reads two atomic flags.

#include <string_view>
#include <utility>

#include "service/node_service.h"

namespace multiraft::service {

/// True if, by the registry on this node, a restore has closed any of the keys [start, end).
bool is_span_restoring(const NodeServiceContext& context, GroupId group, std::string_view start,
                       std::string_view end);
bool is_key_restoring(const NodeServiceContext& context, GroupId group, std::string_view key);
/// The same for the keys of a client's command. Pieces of backups and the release of locks pass.
bool is_command_restoring(const NodeServiceContext& context, GroupId group,
                          std::string_view command);
/// True if any restore is unfinished.
bool is_restoring(const NodeServiceContext& context);

/// A backup brings no idempotency keys. The stamp makes the group refuse the retries of requests
/// from before the restore, which would otherwise pass for new ones. It also makes the group
/// keep existing keys and refuse late pieces (kv::Load).
SharedBytes stamped_load(const registry::RegistryView& view, GroupId group, SharedBytes command);

/// True for a piece of a restore that has ended. A group refuses such a piece itself once it has
/// been sealed, but an abandoned restore seals nothing.
bool is_late_piece(const registry::RegistryView& view, std::string_view command);

/// Fails during a full restore.
ReadinessCheck restore_readiness(const NodeServiceContext& context);
Error restoring_error(const NodeServiceContext& context, StatusCode code);

/// Refuses a request for closed keys. The restore may have ended a moment ago, and its caller may
/// know that before this node does. So the registry here is first brought up to date, and if the
/// restore has ended, `retry` is called with `done`.
template <class T, class Retry>
void refuse_while_restoring(const NodeServiceContext& context, env::Executor& executor,
                            Callback<void(Reply<T>)> done, Retry retry,
                            StatusCode code = StatusCode::kUnavailable) {
  context.refresh_registry(
      executor, [&context, code, done = std::move(done), retry = std::move(retry)]() mutable {
        if (is_restoring(context)) return done({restoring_error(context, code)});
        retry(std::move(done));
      });
}

/// A restore begins by raising the revisions of its groups. So after a jump of the revisions, the
/// registry here may lack the record of a restore.
bool is_unchecked_jump(const NodeServiceContext& context, LogIndex revision);
/// Tries to bring the registry here up to date, and then runs `task` on `executor`.
void check_jump(const NodeServiceContext& context, env::Executor& executor, LogIndex revision,
                Task task);

/// A node that was down or frozen lets requests pass before it learns of a restore. The returned
/// callback therefore asks `is_closed` again, and replaces a success by an error with `code`.
template <class T, class IsClosed>
Callback<void(Reply<T>)> recheck_restore(const NodeServiceContext& context, env::Executor& executor,
                                         Callback<void(Reply<T>)> done, IsClosed is_closed,
                                         StatusCode code = StatusCode::kUnavailable) {
  auto finish = [&context, code, is_closed = std::move(is_closed),
                 done = std::move(done)](Reply<T> reply) mutable {
    if (reply.is_ok() && is_closed()) return done({restoring_error(context, code)});
    done(std::move(reply));
  };
  return [&context, &executor, finish = std::move(finish)](Reply<T> reply) mutable {
    const LogIndex revision = reply.position.index;
    if (!reply.is_ok() || !is_unchecked_jump(context, revision)) return finish(std::move(reply));
    check_jump(context, executor, revision,
               [finish = std::move(finish), reply = std::move(reply)]() mutable {
                 finish(std::move(reply));
               });
  };
}

}  // namespace multiraft::service
