#pragma once
// Threads that run tasks: each Executor is one thread with a queue and timers.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/task.h"
#include "env/clock.h"

namespace multiraft::env {

using TimerId = uint64_t;  ///< 0 is never used.

/// One thread that runs one task at a time, in the order in which they were posted. Everything that
/// belongs to an executor is used on its thread only.
class Executor {
 public:
  virtual ~Executor() = default;

  /// Any thread. Tasks posted by the same thread run in order. Wakes the thread if it sleeps.
  virtual void post(Task task) = 0;
  /// Only on the executor's thread. Runs after the posted tasks that are ready now, and a limited
  /// number of I/O completions. Workers use this to collect the work of a turn.
  virtual void defer(Task task) = 0;
  /// Only on the executor's thread. Runs `task` once, at or after `when`.
  virtual TimerId run_at(MonotonicTime when, Task task) = 0;
  /// Only on the executor's thread. The timer will not run; no effect if it already has.
  virtual void cancel(TimerId timer) = 0;
  /// True on the executor's own thread.
  virtual bool in_executor() const = 0;
  /// Runs `task` on the executor's thread, after earlier tasks, and returns when it has run, or
  /// when it never will because the executor has ended. On its own thread: runs it at once. Blocks
  /// the caller, so use it for starting and stopping only.
  virtual void run_and_wait(Task task);
  /// Ends the thread after the tasks already queued, and waits for it. Not to be called on its own
  /// thread. Tasks posted later are destroyed without running. Idempotent.
  virtual void stop() = 0;
};

/// Makes a callback that may be called once, on any thread: it posts `work` with its arguments to
/// `executor`.
template <class Work>
auto posted_to(Executor& executor, Work work) {
  return [&executor, work = std::move(work)](auto... args) mutable {
    executor.post([work = std::move(work), ... args = std::move(args)]() mutable {
      work(std::move(args)...);
    });
  };
}

}  // namespace multiraft::env
