#pragma once
// Errors and helpers for the parts of NodeService.

#include <utility>

#include "env/executor.h"
#include "service/service.h"

namespace multiraft::service {

inline Error to_error(const Status& status) { return {status.code(), status.message()}; }

/// Runs `task` on `executor`, or at once if this is its thread.
template <class F>
void on(env::Executor& executor, F task) {
  if (executor.in_executor()) {
    task();
  } else {
    executor.post(std::move(task));
  }
}

/// Likewise passes a reply to `done`.
template <class T>
void reply_on(env::Executor& executor, Callback<void(Reply<T>)>&& done, Reply<T>&& reply) {
  on(executor,
     [reply = std::move(reply), done = std::move(done)]() mutable { done(std::move(reply)); });
}

}  // namespace multiraft::service
