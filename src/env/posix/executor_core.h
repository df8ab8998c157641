#pragma once
// The event loop of an executor thread: a reactor, task queues and timers.

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "env/executor.h"
#include "env/posix/reactor.h"
#include "env/yield_cpu.h"

namespace multiraft::env {

/// An object in an executor that holds callbacks: a stream, a listener, a connection attempt. It is
/// notified when the executor ends. A callback often owns the object that holds it, and only this
/// notification breaks the cycle.
class ExecutorResident {
 public:
  virtual ~ExecutorResident() = default;
  /// Called once, on the executor's thread, after detaching. Must drop all callbacks uncalled.
  virtual void executor_ended() = 0;
};

/// Shared by the Executor, its thread and its residents, so that a stream may outlive its executor.
///
/// One round of the loop:
///
///   ready completions (bounded) -> due timers -> posted tasks -> deferred tasks -> sleep
///          ^                                                                         |
///          +------------------------- completion, timer, wake-up <-------------------+
///
/// It only sleeps when all queues are empty. Tasks posted during a round run in the next one, after
/// the sockets were checked again, so that no queue can block the others. Due timers also run after
/// the posted tasks, so that a heartbeat does not wait for two long tasks in a row.
class ExecutorCore {
 public:
  ExecutorCore() = default;

  // -- Any thread.
  void post(Task task);
  void request_stop();
  bool in_executor() const;
  /// True if the loop has ended. Then residents may be destroyed on any thread.
  bool ended() const { return ended_.load(std::memory_order_acquire); }

  // -- Only on the executor's thread.
  void run();  ///< Returns after request_stop().
  void defer(Task task);
  /// For I/O that has finished without the reactor. The task runs before the next timers or posted
  /// tasks, so a connection is free again when a timer wants to send a heartbeat on it.
  void complete(Task task);
  TimerId run_at(MonotonicTime when, Task task);
  void cancel(TimerId timer);
  void attach(ExecutorResident& resident);
  void detach(ExecutorResident& resident);
  /// From now on, background work gives way to long rounds of this loop.
  void prioritize() {
    if (!priority_) priority_.emplace();
  }
  Reactor& reactor() { return reactor_; }

 private:
  struct Deferred {
    uint64_t after_local;  ///< Runs after this many local tasks.
    Task task;
  };
  struct HeapTimer {
    MonotonicTime when;
    TimerId id;
    /// For std::*_heap, which put the greatest element first.
    friend bool operator<(const HeapTimer& a, const HeapTimer& b) {
      return a.when != b.when ? a.when > b.when : a.id > b.id;
    }
  };

  void run_ready(MonotonicTime now);
  void run_completed();
  void run_due_timers();
  bool run_posted();
  void run_deferred();
  bool prepare_to_sleep();
  void sleep();
  void drop_dead_timers();
  void drop_everything();

  Reactor reactor_;
  std::atomic<bool> ended_{false};

  // -- Tasks from other threads.
  Mutex mutex_;
  std::vector<Task> remote_ MR_GUARDED_BY(mutex_);
  bool sleeping_ MR_GUARDED_BY(mutex_) = false;  ///< The next remote task must wake the thread.
  bool stopping_ MR_GUARDED_BY(mutex_) = false;

  // -- Used by the thread itself, without a lock.
  std::vector<Task> completed_;
  std::vector<Task> local_;
  uint64_t local_queued_ = 0;
  uint64_t local_ran_ = 0;
  /// Set if the last round has stopped before it had run all I/O completions.
  std::optional<MonotonicTime> backlog_left_at_;
  std::optional<PriorityLoop> priority_;
  std::vector<Task> batch_;  ///< The running tasks; kept for its memory.
  std::deque<Deferred> deferred_;
  std::vector<HeapTimer> heap_;  ///< Also has cancelled ones, skipped later.
  absl::flat_hash_map<TimerId, Task> timers_;
  TimerId next_timer_ = 1;
  absl::flat_hash_set<ExecutorResident*> residents_;
  bool closed_ = false;  ///< Accepts no more tasks.
};

}  // namespace multiraft::env
