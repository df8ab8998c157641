#pragma once
// Keeps requests away from the keys of an unfinished restore, which would otherwise look missing.
// Each group closes its own keys (kv/restore_mark.h), which holds on every node. The registry
// closes them too, because the restore may not have created or reached the group yet.

#include <string_view>
#include <utility>

#include "service/node_service.h"

namespace multiraft::service {

/// The decoder reads log entries, to which the leader has appended its time.
SharedBytes as_log_entry(std::string_view command);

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
/// keep existing keys and refuse late pieces (kv::Load). It makes the load a rising one
/// (kv/refill.h), except in a full restore into a cluster that has never issued an ETag.
SharedBytes stamped_load(const registry::RegistryView& view, GroupId group, SharedBytes command);

/// Fails during a full restore.
ReadinessCheck restore_readiness(const NodeServiceContext& context);
Error restoring_error(const NodeServiceContext& context,
                      StatusCode code = StatusCode::kUnavailable);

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

// -- Keys that the group itself has closed.

/// Empty if the permit is a refusal. Call it on the group's worker.
kv::RestoreMark restore_mark_of(GroupId group, const host::ReadPermit& permit);
bool closes_command(const kv::RestoreMark& mark, std::string_view command);
inline bool met_closed_key(const host::WriteResult& result) {
  return result.status && result.result.code == static_cast<uint64_t>(kv::ResultCode::kRestoring);
}

/// Stands for restoring_error() where only a Status can be passed on.
inline Status closed_keys_status() { return {StatusCode::kUnavailable, std::string(kRestoring)}; }
inline bool is_closed_keys_status(const Status& status) { return status.message() == kRestoring; }

/// Seals the group if the restore that has closed its keys is over: it was abandoned, or a recovery
/// has lost its seal. If the registry lacks the restore, the keys stay closed and it is recorded
/// again. `done` runs on `executor` and learns whether the keys are open now. Any thread.
void reopen_group(const NodeServiceContext& context, env::Executor& executor, GroupId group,
                  Callback<void(bool)> done);

/// For a request that has met a closed key. Calls `retry` with `done` if the group can be reopened.
template <class T, class Retry>
void reopen_or_refuse(const NodeServiceContext& context, env::Executor& executor, GroupId group,
                      Callback<void(Reply<T>)> done, Retry retry) {
  reopen_group(context, executor, group,
               [&context, done = std::move(done), retry = std::move(retry)](bool is_open) mutable {
                 if (!is_open) return done({restoring_error(context)});
                 retry(std::move(done));
               });
}

}  // namespace multiraft::service
