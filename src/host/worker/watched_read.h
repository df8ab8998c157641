#pragma once
// Distinguishes a read that a disk has stalled from one that is long or waits for a thread.

#include <atomic>
#include <cstdint>
#include <utility>

#include "base/progress.h"
#include "base/task.h"

namespace multiraft::host {

/// A read on the pool that a replica needs before it can apply entries.
class WatchedRead {
 public:
  /// All such reads of a node count their progress in `node_steps`, which must outlive them.
  explicit WatchedRead(std::atomic<uint64_t>& node_steps)
      : node_steps_(node_steps), steps_seen_(node_steps) {}

  /// Call this on the thread of the pool.
  void run(Task& read) {
    state_ = State::kRunning;
    progress_.run(read);
    state_ = State::kDone;
    ++node_steps_;
  }

  /// Returns true if the read has advanced since the last call. Call this on the worker's thread.
  bool has_advanced() {
    const State state = state_;
    // A queue that moves is overload, which the next leader would suffer just the same.
    if (state == State::kQueued) {
      const uint64_t steps = node_steps_;
      return std::exchange(steps_seen_, steps) != steps;
    }
    if (!progress_.take()) return state == State::kDone;
    ++node_steps_;
    return true;
  }

 private:
  enum class State : uint8_t { kQueued, kRunning, kDone };

  std::atomic<uint64_t>& node_steps_;
  uint64_t steps_seen_;
  std::atomic<State> state_ = State::kQueued;
  Progress progress_;
};

}  // namespace multiraft::host
