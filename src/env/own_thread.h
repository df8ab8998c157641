#pragma once
// Real threads for code that cannot run in an Executor, such as RocksDB's jobs.

#include <memory>
#include <string>

#include "base/task.h"

namespace multiraft::env {

/// Its destructor waits until the thread has ended.
class OwnThread {
 public:
  virtual ~OwnThread() = default;
};

/// The thread receives no signals other than those of its own faults and of a profiler. Threads
/// that it starts inherit that. Throws std::system_error if the system refuses a thread.
std::unique_ptr<OwnThread> start_own_thread(const std::string& name, Task body);

/// True while the calling thread runs the handlers of exit(), if it is one of these threads or
/// belongs to an Executor. Such a thread cannot stop its node, because it would wait for itself.
bool is_exiting_on_own_thread();

}  // namespace multiraft::env
