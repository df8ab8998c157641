#pragma once
// A thread that repeats one piece of an agent's work.

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "env/env.h"

namespace multiraft::agent {

/// `step` may block, and returns when it wants to run again. It first runs at wake().
class Routine {
 public:
  Routine(env::Environment& env, const std::string& name, std::function<env::MonotonicTime()> step)
      : step_(std::move(step)), thread_(env.start_executor(name)) {}
  ~Routine() { stop(); }

  /// Runs the step as soon as possible. Any thread.
  void wake() {
    thread_->post([this] { run(); });
  }
  /// Runs `work` on the thread, between two steps, and waits for it.
  void run_between_steps(const std::function<void()>& work) { thread_->run_and_wait(work); }
  /// Waits for the step that is running.
  void stop() { thread_->stop(); }

 private:
  void run() {
    if (timer_ != 0) thread_->cancel(timer_);
    timer_ = thread_->run_at(step_(), [this] { run(); });
  }

  const std::function<env::MonotonicTime()> step_;
  env::TimerId timer_ = 0;
  const std::unique_ptr<env::Executor> thread_;
};

}  // namespace multiraft::agent
