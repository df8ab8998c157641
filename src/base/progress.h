#pragma once
// Lets a long task on one thread show another thread that it is not stuck.

#include <atomic>
#include <utility>

#include "base/task.h"

namespace multiraft {

class Progress {
 public:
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

  /// True if there was a note since the last call. Any thread.
  bool take() { return noted_.exchange(false, std::memory_order_relaxed); }

 private:
  static inline thread_local Progress* current_ = nullptr;
  std::atomic<bool> noted_ = false;
};

}  // namespace multiraft
