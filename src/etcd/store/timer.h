#pragma once
// A timer with one action, which never runs after the timer was stopped or destroyed.

#include <functional>
#include <utility>

#include "base/lifetime.h"
#include "env/executor.h"

namespace multiraft::etcd {

/// On the thread of `executor`, which may have ended when this is destroyed.
class Timer {
 public:
  Timer(env::Executor& executor, std::function<void()> action)
      : executor_(executor), action_(std::move(action)) {}

  bool is_set() const { return id_ != 0; }
  /// The action runs at `when`, or earlier if it was set for an earlier time.
  void run_by(env::MonotonicTime when) {
    if (is_set() && when_ <= when) return;
    stop();
    when_ = when;
    id_ = executor_.run_at(when, if_alive(lifetime_, [this, turn = turn_] {
                             if (turn != turn_) return;
                             id_ = 0;
                             action_();
                           }));
  }
  /// Also on another thread, once the executor has ended.
  void stop() {
    if (!is_set()) return;
    ++turn_;
    if (executor_.in_executor()) executor_.cancel(id_);
    id_ = 0;
  }

 private:
  env::Executor& executor_;
  const std::function<void()> action_;
  env::TimerId id_ = 0;
  env::MonotonicTime when_;
  uint64_t turn_ = 0;
  Lifetime lifetime_;
};

}  // namespace multiraft::etcd
