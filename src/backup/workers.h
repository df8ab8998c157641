#pragma once
// Runs blocking tasks on several threads.

#include <cstddef>
#include <functional>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::backup {

inline constexpr size_t kParallelMax = 64;

/// Calls `task` for each index below `count`, beginning them in order, on at most `workers`
/// threads. After an error no further task begins, and the first error is returned once the others
/// have ended.
Status run_parallel(env::Environment& env, size_t workers, size_t count,
                    const std::function<Status(size_t index)>& task);

}  // namespace multiraft::backup
