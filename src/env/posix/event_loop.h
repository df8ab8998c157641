#pragma once
// The loop of one thread, which runs the executors that are placed on it.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "env/posix/poller.h"
#include "env/yield_cpu.h"

namespace multiraft::env {

class ExecutorCore;
struct EventLoops;

/// A round visits only the executors that have work:
///
///   ExecutorCore::receive() -> run_deferred() -> run_continued() -> sleep, if no work is left
///
/// Each stage ends for all of them before the next one begins. So their deferred tasks see what
/// they have posted to each other, and can share their system calls.
class EventLoop {
 public:
  static constexpr MonotonicTime kNever{INT64_MAX};

  EventLoop(EventLoops& all, size_t executors);

  /// Returns when all executors of `all` have ended, wherever they are.
  void run();

  // -- Any thread.
  /// The executor has work, or an earlier timer. If it is on another thread, nothing happens.
  void wake(size_t executor);
  /// Lets run() notice that the last executor has ended.
  void wake() { poller_.wake(); }
  bool is_this_thread() const;
  Poller& poller() { return poller_; }
  /// The time that it has not slept.
  int64_t awake_ns(MonotonicTime now) const;
  int64_t overdue_ns(MonotonicTime now) const;
  std::optional<size_t> running() const;

  // -- On its thread.
  bool has_several_in_round() const { return round_.members.size() > 1; }
  /// From now on, background work gives way to long rounds of this loop.
  void prioritize() {
    if (!priority_) priority_.emplace();
  }

 private:
  /// Executors in the order in which they were added, each at most once.
  struct List {
    explicit List(size_t executors) : has(executors) {}
    void add(size_t executor);
    void clear();

    std::vector<size_t> members;
    std::vector<uint8_t> has;
  };
  using Stage = bool (ExecutorCore::*)();
  static constexpr size_t kNobody = SIZE_MAX;

  void run_round(MonotonicTime now);
  void collect();
  /// Runs a stage for the executors in `list`. Those for which it returns true are added to
  /// `again`.
  void run_stage(Stage stage, const List& list, List& again);
  void sleep();

  EventLoops& all_;
  Poller poller_;

  Mutex mutex_;
  List woken_ MR_GUARDED_BY(mutex_);
  bool sleeping_ MR_GUARDED_BY(mutex_) = false;  ///< The next wake() needs a system call.

  // -- Used by the thread itself, without a lock.
  List waiting_;                       ///< For the next pass of ExecutorCore::receive().
  List pass_;                          ///< In the present one.
  List round_;                         ///< In any pass of the present round.
  List continuing_;                    ///< For the next pass of ExecutorCore::run_continued().
  List unfinished_;                    ///< For the next round.
  std::vector<MonotonicTime> timers_;  ///< The first one of each executor.
  std::optional<PriorityLoop> priority_;

  // -- Written by the thread itself.
  /// Twice the time awake. While the thread is awake, it is odd, and counts from the clock's zero.
  std::atomic<int64_t> awake_{0};
  std::atomic<int64_t> round_due_ns_{kNever.ns};
  std::atomic<size_t> running_{kNobody};
};

/// The loops between which some executors can move. Each of these executors shares its ownership.
struct EventLoops {
  explicit EventLoops(size_t count);

  std::deque<EventLoop> loops;
  std::vector<ExecutorCore*> cores;  ///< They must exist for as long as a loop runs.
  std::atomic<size_t> cores_alive;
};

}  // namespace multiraft::env
