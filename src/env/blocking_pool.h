#pragma once
// A few threads for work that waits for the disk, so that workers never have to.

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/task.h"
#include "env/env.h"

namespace multiraft::env {

/// Runs tasks on several blocking threads, in no particular order. Thread-safe.
///
/// Short tasks that somebody waits for must not queue behind long ones. So bulk tasks always leave
/// one thread free, and a free thread takes urgent tasks first.
class BlockingPool {
 public:
  enum class Lane : uint8_t {
    kUrgent,  ///< A client or a replica waits for it, like a read.
    kBulk,    ///< May take seconds: removals, flushes.
  };

  /// `threads` must be at least 2. `env` must outlive the pool.
  BlockingPool(Environment& env, const std::string& name, size_t threads);
  ~BlockingPool();
  BlockingPool(const BlockingPool&) = delete;
  BlockingPool& operator=(const BlockingPool&) = delete;

  /// After stop() the task is destroyed without running.
  void post(Lane lane, Task task);
  /// Waits for running tasks and destroys waiting ones. Not to be called from a task. Idempotent.
  void stop();

 private:
  struct Thread {
    std::unique_ptr<Executor> executor;
    bool busy = false;
  };

  bool has_work() const MR_REQUIRES(mutex_);
  void start_thread() MR_REQUIRES(mutex_);
  void run(Thread& thread);

  Mutex mutex_;
  std::deque<Task> urgent_ MR_GUARDED_BY(mutex_);
  std::deque<Task> bulk_ MR_GUARDED_BY(mutex_);
  size_t bulk_running_ MR_GUARDED_BY(mutex_) = 0;
  bool stopped_ MR_GUARDED_BY(mutex_) = false;
  std::vector<Thread> threads_;  ///< Never resized.
};

}  // namespace multiraft::env
