#pragma once
// How the host hands answers to its callers (node_host.h, "Callbacks").

#include <utility>

#include "base/task.h"
#include "env/executor.h"

namespace multiraft::host {

/// Runs `done(args...)` on `executor`, always as a task of its own: who calls this may be in the
/// middle of a replica, and the callback may destroy it.
template <class Done, class... Args>
void reply(env::Executor& executor, Done done, Args... args) {
  executor.post(
      [done = std::move(done), ... args = std::move(args)]() mutable { done(std::move(args)...); });
}

/// A callback that may come in the middle of a replica, and hands its answer on.
template <class T>
Callback<void(T)> reply_to(env::Executor& executor, Callback<void(T)> done) {
  return [&executor, done = std::move(done)](T answer) mutable {
    reply(executor, std::move(done), std::move(answer));
  };
}

}  // namespace multiraft::host
