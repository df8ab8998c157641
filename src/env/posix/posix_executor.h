#pragma once
// Executors that run on operating system threads.

#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "env/executor.h"
#include "env/posix/executor_core.h"

namespace multiraft::env {

/// The destructor stops it.
class PosixExecutor final : public Executor {
 public:
  /// Starts a thread for this executor alone.
  explicit PosixExecutor(const std::string& name);
  /// The caller runs the loops, and destroys this object only after they have ended.
  explicit PosixExecutor(std::shared_ptr<ExecutorCore> core) : core_(std::move(core)) {}
  ~PosixExecutor() override;

  void post(Task task) override { core_->post(std::move(task)); }
  void defer(Task task) override { core_->defer(std::move(task)); }
  TimerId run_at(MonotonicTime when, Task task) override {
    return core_->run_at(when, std::move(task));
  }
  void cancel(TimerId timer) override { core_->cancel(timer); }
  bool in_executor() const override { return core_->in_executor(); }
  void run_and_wait(Task task) override;
  void stop() override;
  void after_neighbours(Task task) override { core_->after_neighbours(std::move(task)); }

  const std::shared_ptr<ExecutorCore>& core() const { return core_; }

 private:
  PosixExecutor(const std::string& name, const std::shared_ptr<EventLoops>& loops);
  void enter() override { core_->enter(); }
  bool enter_if_neighbour() override { return core_->enter_if_neighbour(); }
  void leave() override { core_->leave(); }

  const std::shared_ptr<ExecutorCore> core_;
  Mutex join_mutex_;
  std::thread thread_ MR_GUARDED_BY(join_mutex_);
};

/// A thread that runs one task after the other. Does not support defer(), run_at() and cancel().
class BlockingExecutor final : public Executor {
 public:
  explicit BlockingExecutor(const std::string& name);
  ~BlockingExecutor() override;

  void post(Task task) override;
  void defer(Task task) override;
  TimerId run_at(MonotonicTime when, Task task) override;
  void cancel(TimerId timer) override;
  bool in_executor() const override;
  void stop() override;

 private:
  void run();

  Mutex mutex_;
  Condition filled_;
  std::vector<Task> queue_ MR_GUARDED_BY(mutex_);
  bool stopping_ MR_GUARDED_BY(mutex_) = false;
  Mutex join_mutex_;
  std::thread thread_ MR_GUARDED_BY(join_mutex_);
};

}  // namespace multiraft::env
