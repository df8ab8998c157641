#pragma once
// Watches the threads of the workers, and moves the workers as spreading.h decides.

#include <atomic>
#include <cstdint>
#include <memory>

#include "env/env.h"
#include "host/worker/spreading.h"

namespace multiraft::host {

/// It has a thread of its own, because any of the others may be stuck.
class Spreader {
 public:
  /// Begins with one thread. It keeps `threads_in_use` up to date until it is destroyed.
  Spreader(env::Environment& env, env::SharedThreads& threads, uint32_t workers,
           std::atomic<uint32_t>& threads_in_use);
  ~Spreader() { executor_->stop(); }
  Spreader(const Spreader&) = delete;
  Spreader& operator=(const Spreader&) = delete;

 private:
  void look();
  void place();

  const env::Clock& clock_;
  env::SharedThreads& threads_;
  const size_t executors_;
  std::atomic<uint32_t>& threads_in_use_;
  Spreading spreading_;
  const std::unique_ptr<env::Executor> executor_;
};

}  // namespace multiraft::host
