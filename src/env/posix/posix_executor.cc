#include "env/posix/posix_executor.h"

#include <utility>

#include "base/assert.h"
#include "env/posix/start_thread.h"

namespace multiraft::env {
namespace {

thread_local const BlockingExecutor* t_blocking = nullptr;

}  // namespace

PosixExecutor::PosixExecutor(const std::string& name)
    : PosixExecutor(name, std::make_shared<EventLoops>(1)) {}

PosixExecutor::PosixExecutor(const std::string& name, const std::shared_ptr<EventLoops>& loops)
    : core_(std::make_shared<ExecutorCore>(loops, 0)),
      thread_(start_thread(name, [core = core_, loops] { loops->loops.front().run(); })) {}

PosixExecutor::~PosixExecutor() { stop(); }

void PosixExecutor::run_and_wait(Task task) {
  MR_ASSERT_MSG(in_executor() || !core_->is_on_its_threads(), "the two could share a thread");
  Executor::run_and_wait(std::move(task));
}

void PosixExecutor::stop() {
  MR_ASSERT_MSG(!core_->is_on_its_threads(), "an executor cannot wait for its own end");
  core_->request_stop();
  core_->wait_until_ended();
  MutexLock lock(join_mutex_);
  if (thread_.joinable()) thread_.join();
}

BlockingExecutor::BlockingExecutor(const std::string& name)
    : thread_(start_thread(name, [this] { run(); })) {}

BlockingExecutor::~BlockingExecutor() { stop(); }

void BlockingExecutor::post(Task task) {
  {
    MutexLock lock(mutex_);
    if (stopping_) return;
    queue_.push_back(std::move(task));
    if (queue_.size() > 1) return;  // The thread is awake already.
  }
  filled_.notify_one();
}

void BlockingExecutor::run() {
  t_blocking = this;
  std::vector<Task> batch;
  for (;;) {
    {
      MutexLock lock(mutex_);
      while (queue_.empty() && !stopping_) filled_.wait(mutex_);
      if (queue_.empty()) return;
      batch.swap(queue_);
    }
    for (Task& task : batch) std::exchange(task, nullptr)();
    batch.clear();
  }
}

void BlockingExecutor::defer(Task) { MR_UNREACHABLE("a blocking executor has no rounds"); }
TimerId BlockingExecutor::run_at(MonotonicTime, Task) {
  MR_UNREACHABLE("a blocking executor has no timers");
}
void BlockingExecutor::cancel(TimerId) { MR_UNREACHABLE("a blocking executor has no timers"); }
bool BlockingExecutor::in_executor() const { return t_blocking == this; }

void BlockingExecutor::stop() {
  MR_ASSERT_MSG(!in_executor(), "an executor cannot wait for its own end");
  {
    MutexLock lock(mutex_);
    stopping_ = true;
  }
  filled_.notify_one();
  MutexLock lock(join_mutex_);
  if (thread_.joinable()) thread_.join();
}

}  // namespace multiraft::env
