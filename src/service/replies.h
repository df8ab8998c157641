#pragma once
// Errors and helpers for the parts of NodeService.

#include <utility>

#include "base/range_groups.h"
#include "env/executor.h"
#include "service/service.h"

namespace multiraft::service {

inline Error to_error(const Status& status) { return {status.code(), status.message()}; }

/// The error for a request about keys of a group that is not here. A range may be merged into
/// another just after a request has found it in the index.
inline Error for_keys_of(GroupId group, Error error) {
  return is_range_group(group) && error.code == StatusCode::kNoSuchGroup ? range_moved() : error;
}

/// Runs `task` on `executor`, or at once if this is its thread.
template <class F>
void on(env::Executor& executor, F task) {
  if (executor.in_executor()) {
    task();
  } else {
    executor.post(std::move(task));
  }
}

}  // namespace multiraft::service
