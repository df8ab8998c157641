#pragma once
// The state of an executor: a reactor, task queues and timers. An EventLoop runs it.

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <atomic>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "env/executor.h"
#include "env/posix/event_loop.h"
#include "env/posix/reactor.h"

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

/// Shared by the Executor and its residents, so that a stream may outlive its executor.
///
/// Its part in one round of its loop:
///
///   ready completions (bounded) -> due timers -> posted tasks -> deferred tasks -> sleep
///          ^                                                                         |
///          +------------------------- completion, timer, wake-up <-------------------+
///
/// It only sleeps when all queues are empty. Tasks posted during a round run in the next one, after
/// the sockets were checked again, so that no queue can block the others. Due timers also run after
/// the posted tasks, so that a heartbeat does not wait for two long tasks in a row.
///
/// "The executor's thread" is the one that has entered it: its loop during a stage, or a visitor.
class ExecutorCore {
 public:
  /// It begins on the loop with the same index.
  ExecutorCore(std::shared_ptr<EventLoops> loops, size_t index);

  // -- Any thread.
  void post(Task task);
  void request_stop();
  /// Waits until the tasks before request_stop() have run.
  void wait_until_ended() const { ended_.wait(false, std::memory_order_acquire); }
  bool in_executor() const;
  /// True if the caller is one of the threads that could run this executor.
  bool is_on_its_threads() const;
  /// True if it runs no more tasks. Then residents may be destroyed on any thread.
  bool ended() const { return ended_.load(std::memory_order_acquire); }
  /// See SharedThreads::place().
  void place(size_t loop);

  // -- For a Visit.
  void enter();
  bool enter_if_neighbour();
  void leave();

  // -- For its loop. A stage returns true if it has left tasks that belong to this round.
  /// False if the executor has moved to another loop, or has ended.
  bool enter_from(EventLoop& loop);
  bool receive();
  bool run_deferred();
  bool run_continued();
  bool has_work() const;
  /// A visitor that sets an earlier timer wakes the loop.
  MonotonicTime announce_first_timer();
  void release();

  // -- Only on the executor's thread.
  void after_neighbours(Task task);
  void defer(Task task);
  /// For I/O that has finished without the reactor. The task runs before the next timers or posted
  /// tasks, so a connection is free again when a timer wants to send a heartbeat on it.
  void complete(Task task);
  TimerId run_at(MonotonicTime when, Task task);
  void cancel(TimerId timer);
  void attach(ExecutorResident& resident);
  void detach(ExecutorResident& resident);
  /// From now on, background work gives way to long rounds of its loop.
  void prioritize() { is_prioritized_ = true; }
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
  void run_posted();
  void drop_dead_timers();
  void end();
  void hold();
  void move_to(EventLoop& loop);

  const std::shared_ptr<EventLoops> loops_;
  const size_t index_;
  Reactor reactor_;
  std::atomic<bool> ended_{false};

  // -- Who runs it.
  std::mutex entry_;  ///< Locked from one of the enter methods until leave() or release().
  std::atomic<const void*> holder_{nullptr};  ///< Identifies the thread that has locked it.
  std::atomic<EventLoop*> loop_;              ///< Changes only while both mutexes are locked.
  std::atomic<EventLoop*> wanted_loop_;

  // -- Tasks from other threads.
  Mutex mutex_;
  std::vector<Task> remote_ MR_GUARDED_BY(mutex_);
  bool has_woken_ MR_GUARDED_BY(mutex_) = false;  ///< The loop knows of `remote_`.
  bool stopping_ MR_GUARDED_BY(mutex_) = false;

  // -- Used by the thread itself, without a lock.
  std::vector<Task> completed_;
  std::vector<Task> local_;
  uint64_t local_queued_ = 0;
  uint64_t local_ran_ = 0;
  /// Set if the last round has stopped before it had run all I/O completions.
  std::optional<MonotonicTime> backlog_left_at_;
  bool is_prioritized_ = false;
  bool is_last_round_ = false;
  bool is_deferring_ = false;  ///< Within run_deferred() or run_continued().
  std::vector<Task> batch_;    ///< The running tasks; kept for its memory.
  std::deque<Deferred> deferred_;
  std::vector<Task> continued_;  ///< See after_neighbours().
  MonotonicTime announced_timer_ = EventLoop::kNever;
  std::vector<HeapTimer> heap_;  ///< Also has cancelled ones, skipped later.
  absl::flat_hash_map<TimerId, Task> timers_;
  TimerId next_timer_ = 1;
  absl::flat_hash_set<ExecutorResident*> residents_;
  bool closed_ = false;  ///< Accepts no more tasks.
};

}  // namespace multiraft::env
