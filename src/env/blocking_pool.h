#pragma once
// A few threads for work that waits for the disk, so that workers never have to.

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "base/task.h"
#include "env/env.h"

namespace multiraft::env {

/// Runs tasks on several blocking threads, in no particular order. Thread-safe.
///
/// Short tasks that somebody waits for must not queue behind long ones. So bulk tasks always leave
/// one thread free, and a free thread takes the other tasks first.
class BlockingPool {
 public:
  enum class Lane : uint8_t {
    kUrgent,  ///< A replica waits for it, like a read.
    kBulk,    ///< May take seconds: removals, flushes.
    /// Takes turns with kUrgent. Only this lane gains from add_thread(), and its user limits it.
    kClientRead,
  };

  /// `threads` must be at least 2. `env` must outlive the pool.
  BlockingPool(Environment& env, const std::string& name, size_t threads);
  ~BlockingPool();
  BlockingPool(const BlockingPool&) = delete;
  BlockingPool& operator=(const BlockingPool&) = delete;

  /// After stop() the task is destroyed without running.
  void post(Lane lane, Task task);
  /// Like post(), for a task of this pool that is about to return. It wakes no other thread.
  void post_successor(Lane lane, Task task);
  /// Starts another thread, which stays until stop(). Returns false if the system refuses it, or if
  /// the pool has stopped.
  bool add_thread();
  /// Waits for running tasks and destroys waiting ones. Not to be called from a task. Idempotent.
  void stop();

 private:
  struct Thread {
    std::unique_ptr<Executor> executor;
    bool busy = false;
  };

  std::deque<Task>& queue_of(Lane lane) MR_REQUIRES(mutex_);
  std::optional<Lane> next_lane() const MR_REQUIRES(mutex_);
  void start_thread() MR_REQUIRES(mutex_);
  void run(Thread& thread);

  Environment& env_;
  const std::string name_;
  const size_t initial_threads_;

  Mutex mutex_;
  std::deque<Task> urgent_ MR_GUARDED_BY(mutex_);
  std::deque<Task> bulk_ MR_GUARDED_BY(mutex_);
  std::deque<Task> client_reads_ MR_GUARDED_BY(mutex_);
  Lane last_lane_ MR_GUARDED_BY(mutex_) = Lane::kUrgent;
  size_t urgent_running_ MR_GUARDED_BY(mutex_) = 0;
  size_t bulk_running_ MR_GUARDED_BY(mutex_) = 0;
  bool stopped_ MR_GUARDED_BY(mutex_) = false;
  std::deque<Thread> threads_;  ///< Grows under the mutex, and only until stop().
};

}  // namespace multiraft::env
