#pragma once
// A node that stops destroys its pending callbacks instead of calling them. Those of the program
// are kept here, and called once the node's threads have ended.

#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/task.h"
#include "env/clock.h"

namespace multiraft::library {

/// Thread-safe.
class LateCalls {
 public:
  /// Keeps `call` for run(); afterwards it runs at once.
  void add(Task call);
  /// Runs the calls, and those that they add. Callbacks that go on starting new requests whatever
  /// the answer is get a second, and are then dropped.
  void run(const env::Clock& clock);

 private:
  Mutex mutex_;
  std::vector<Task> calls_ MR_GUARDED_BY(mutex_);
  bool has_run_ MR_GUARDED_BY(mutex_) = false;
};

/// Holds a callback of the program. If it is destroyed without take(), `abandon(done)` becomes a
/// late call.
template <class Done>
class OwedCall {
 public:
  using Abandon = void (*)(Done&);

  OwedCall(LateCalls& late, Done done, Abandon abandon)
      : late_(&late), done_(std::move(done)), abandon_(abandon) {}
  OwedCall(OwedCall&& other) noexcept
      : late_(std::exchange(other.late_, nullptr)),
        done_(std::move(other.done_)),
        abandon_(other.abandon_) {}
  OwedCall& operator=(OwedCall&&) = delete;
  ~OwedCall() {
    if (late_ == nullptr) return;
    late_->add([done = std::move(done_), abandon = abandon_]() mutable { abandon(done); });
  }

  Done take() {
    late_ = nullptr;
    return std::move(done_);
  }

 private:
  LateCalls* late_;  ///< Null: nothing is owed.
  Done done_;
  Abandon abandon_;
};

}  // namespace multiraft::library
