#pragma once
// Waits until the state of a group on this node has reached an index.

#include <memory>

#include "base/task.h"
#include "env/clock.h"
#include "env/executor.h"
#include "service/watch/watch_dispatcher.h"

namespace multiraft::service {

/// On the thread of `executor`, where `done` is called as well: true when the index is reached,
/// false at the deadline. Never called if the executor is stopped before.
void wait_for_index(std::shared_ptr<GroupFeed> feed, kv::Revision index, env::Executor& executor,
                    env::MonotonicTime deadline, Callback<void(bool)> done);

}  // namespace multiraft::service
