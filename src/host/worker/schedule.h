#pragma once
// Decides when a worker runs and which replicas it visits: a turn as soon as there is work, and
// ticks at fixed intervals.

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "base/task.h"
#include "env/clock.h"
#include "env/executor.h"
#include "host/replica/replica.h"

namespace multiraft::host {

/// On the worker's thread. Runs nothing before start() or after stop().
class Schedule {
 public:
  struct Hooks {
    Callback<void()> turn;
    Callback<void()> tick;
  };
  Schedule(env::Executor& executor, const env::Clock& clock, Hooks hooks)
      : executor_(executor), clock_(clock), hooks_(std::move(hooks)) {}
  ~Schedule() { stop(); }
  Schedule(const Schedule&) = delete;
  Schedule& operator=(const Schedule&) = delete;

  /// The first tick comes after `tick_ns`.
  void start(int64_t tick_ns);
  void stop() { lifetime_.end(); }

  /// Schedules a turn, unless one is scheduled already.
  void turn_soon();
  void turn_at(env::MonotonicTime when);
  /// Schedules the next tick from the planned time of the last one; at once if that has passed.
  void tick_after(int64_t after_ns);
  /// The planned time of the tick that is running.
  env::MonotonicTime tick_time() const { return tick_time_; }

  /// The next turn will visit this replica.
  void activate(Replica& replica);
  /// Calls `visit` for each activated replica, in order of activation. `visit` may activate
  /// replicas for the next turn, but must not destroy any.
  template <class Visit>
  void visit_active(Visit&& visit);
  /// Call this before a replica is destroyed.
  void forget(const Replica& replica) {
    std::erase_if(active_, [&](const Replica* listed) { return listed == &replica; });
  }

 private:
  env::Executor& executor_;
  const env::Clock& clock_;
  Hooks hooks_;
  bool started_ = false;
  bool turn_scheduled_ = false;
  std::optional<env::MonotonicTime> turn_at_;
  env::MonotonicTime tick_time_;
  std::vector<Replica*> active_;
  std::vector<Replica*> visited_;  ///< A member only so that its memory is reused.
  Lifetime lifetime_;
};

template <class Visit>
void Schedule::visit_active(Visit&& visit) {
  visited_.swap(active_);
  for (Replica* replica : visited_) {
    replica->scheduling.active = false;
    visit(*replica);
  }
  visited_.clear();
}

}  // namespace multiraft::host
