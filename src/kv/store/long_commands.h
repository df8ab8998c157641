#pragma once
// Limits how many stores run a long command at a time. Such a command can occupy a thread of the
// pool for many seconds, and the other groups need those threads to apply their entries.

#include <atomic>
#include <cstdint>

#include "base/limits.h"

namespace multiraft::kv {

/// One per node. Thread-safe.
class LongCommands {
 public:
  static constexpr int kRunningMax = 2;
  /// A command is long once its admission::Meter has counted this much.
  static constexpr uint64_t kCostMin = 16 * limits::kMiB;

  /// The right to continue a long command. It is empty at first.
  class Permit {
   public:
    explicit Permit(LongCommands& commands) : running_(commands.running_) {}
    ~Permit() {
      if (is_held_) --running_;
    }
    Permit(const Permit&) = delete;
    Permit& operator=(const Permit&) = delete;

    /// Also returns true if the permit is already held.
    bool try_acquire() {
      for (int running = running_; !is_held_ && running < kRunningMax;) {
        is_held_ = running_.compare_exchange_weak(running, running + 1);
      }
      return is_held_;
    }

   private:
    std::atomic<int>& running_;
    bool is_held_ = false;
  };

  bool has_room() const { return running_ < kRunningMax; }

 private:
  std::atomic<int> running_ = 0;
};

}  // namespace multiraft::kv
