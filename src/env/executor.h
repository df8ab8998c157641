#pragma once
// Threads that run tasks: each Executor has a queue and timers, and one thread at a time.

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
/// belongs to an executor is used on its thread only, or during a Visit. The executors of
/// SharedThreads change their thread between two tasks.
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

  /// Only in a deferred task, or in a task that was passed to this method. Runs `task` after the
  /// executors that share the thread have run theirs. If there are none, that is within the call.
  virtual void after_neighbours(Task task) { task(); }

 private:
  friend class Visit;
  /// An executor that overrides none of these is only ever visited by itself.
  virtual void enter();
  virtual bool enter_if_neighbour() { return false; }
  virtual void leave() {}
};

/// While this object exists, the calling thread acts as that of the executor, which runs no task
/// meanwhile. In a task of that executor, it has no effect. An executor that others wait for must
/// not itself wait for a visit.
class Visit {
 public:
  struct IfNeighbour {};

  /// Waits until the executor is between two tasks.
  explicit Visit(Executor& host) : host_(host.in_executor() ? nullptr : &host) {
    if (host_ != nullptr) host_->enter();
  }
  /// Never waits, and fails unless the executor shares the caller's thread.
  Visit(Executor& host, IfNeighbour) {
    if (host.in_executor()) return;
    is_inside_ = host.enter_if_neighbour();
    if (is_inside_) host_ = &host;
  }
  ~Visit() {
    if (host_ != nullptr) host_->leave();
  }
  Visit(const Visit&) = delete;
  Visit& operator=(const Visit&) = delete;

  explicit operator bool() const { return is_inside_; }

 private:
  Executor* host_ = nullptr;  ///< Null if there is nothing to leave.
  bool is_inside_ = true;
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
