#pragma once
// Executors that can move between threads while they run, so that several share one.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "env/executor.h"

namespace multiraft::env {

/// What one thread has done since it began.
struct ThreadUse {
  int64_t cpu_ns = 0;
  /// The time in which it had work, and was not waiting for a processor. Unlike `cpu_ns`, it
  /// includes tasks that block.
  int64_t occupied_ns = 0;
  /// For how long it should have begun another round of its loop.
  int64_t overdue_ns = 0;
  std::optional<size_t> running;  ///< The executor whose task it is running now.
};

/// There are as many threads as executors, and executor i begins on thread i. An executor takes its
/// tasks, timers and streams with it. Its tasks never overlap and keep their order, but they must
/// not depend on thread-local state, or wait for another of these executors. Any thread.
class SharedThreads {
 public:
  /// Calls stop().
  virtual ~SharedThreads() = default;

  virtual Executor& executor(size_t index) = 0;
  /// Does not wait. The executor moves as soon as it is between two tasks, even if its present
  /// thread is stuck in a task of another one. In rare cases the call must be repeated for that.
  virtual void place(size_t executor, size_t thread) = 0;
  /// Only before stop().
  virtual ThreadUse use(size_t thread) = 0;
  /// Stops the executors in their order, and then the threads. Idempotent.
  virtual void stop() = 0;
};

}  // namespace multiraft::env
