#pragma once
// SharedThreads on operating system threads.

#include <atomic>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "env/posix/posix_executor.h"
#include "env/shared_threads.h"

namespace multiraft::env {

class PosixSharedThreads final : public SharedThreads {
 public:
  explicit PosixSharedThreads(const std::vector<std::string>& names);
  ~PosixSharedThreads() override { stop(); }

  Executor& executor(size_t index) override { return executors_[index]; }
  void place(size_t executor, size_t thread) override {
    executors_[executor].core()->place(thread);
  }
  ThreadUse use(size_t thread) override;
  void stop() override;

 private:
  struct Thread {
    std::thread handle;
    /// The kernel's statistics of the thread, which opens them itself. Without them, the time that
    /// it waits for a processor counts as occupied.
    UniqueFd statistics;
    std::atomic<bool> has_begun{false};
  };

  const std::shared_ptr<EventLoops> loops_;
  std::deque<PosixExecutor> executors_;
  std::deque<Thread> threads_;
};

}  // namespace multiraft::env
