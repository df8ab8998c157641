#pragma once
// Lets a long task on one thread show another thread that it is not stuck.

#include <atomic>
#include <cstdint>
#include <utility>

#include "base/task.h"

namespace multiraft {

class Progress {
 public:
  /// While this exists, the task waits for other threads, and their steps count as its progress.
  /// `steps` must outlive the Progress. It does nothing outside of run().
  class WaitingFor {
   public:
    explicit WaitingFor(const std::atomic<uint64_t>& steps) {
      if (current_ != nullptr) current_->awaited_steps_ = &steps;
    }
    ~WaitingFor() {
      if (current_ != nullptr) current_->awaited_steps_ = nullptr;
      note();
    }
    WaitingFor(const WaitingFor&) = delete;
    WaitingFor& operator=(const WaitingFor&) = delete;
  };

  /// Call this after each step of work that may be long. It does nothing outside of run().
  static void note() {
    if (current_ != nullptr) current_->noted_.store(true, std::memory_order_relaxed);
  }

  /// Runs `task` on this thread, and takes its notes.
  void run(Task& task) {
    Progress* const outer = std::exchange(current_, this);
    task();
    current_ = outer;
  }

  /// True if there was progress since the last call. Any one thread may call this.
  bool take() {
    const bool was_noted = noted_.exchange(false, std::memory_order_relaxed);
    const std::atomic<uint64_t>* const awaited = awaited_steps_;
    const uint64_t steps = awaited != nullptr ? awaited->load() : steps_seen_;
    return std::exchange(steps_seen_, steps) != steps || was_noted;
  }

 private:
  static inline thread_local Progress* current_ = nullptr;
  std::atomic<bool> noted_ = false;
  std::atomic<const std::atomic<uint64_t>*> awaited_steps_ = nullptr;
  uint64_t steps_seen_ = 0;
};

}  // namespace multiraft
