#pragma once
// The timers of all executors of a SimScheduler.

#include <cstdint>
#include <functional>
#include <optional>
#include <queue>
#include <vector>

#include "env/sim/sim_environment.h"

namespace multiraft::env {

/// Timers are ordered by their time, then by their creation. Methods that remove timers return the
/// tasks, because the destructor of a task may add or cancel other timers.
class SimTimers {
 public:
  struct Timer {
    TimerId id = 0;
    SimExecutor* executor = nullptr;
    Task task;
    MonotonicTime not_before;  ///< By the clock of the executor's machine.
  };

  TimerId add(MonotonicTime when, SimExecutor& executor, Task task, MonotonicTime not_before = {});
  const Timer& at(TimerId id) const { return slots_[slot_of(id)]; }
  /// Returns an empty timer if this one has fired or was removed already.
  Timer remove(TimerId id);
  std::vector<Timer> remove_all_of(const SimExecutor& executor);

  struct Due {
    MonotonicTime when;
    TimerId id;
    friend auto operator<=>(const Due&, const Due&) = default;
  };
  /// The first timer of an executor that does not stand still.
  std::optional<Due> first();
  /// Gives the timer that first() has just returned a later time.
  void postpone_first(MonotonicTime when);
  /// Call this when an executor no longer stands still.
  void executor_resumed();

 private:
  /// The lower bits of an id are the timer's position in `slots_`; the upper ones count up.
  static constexpr int kSlotBits = 24;
  static size_t slot_of(TimerId id) { return id & ((TimerId{1} << kSlotBits) - 1); }

  /// Removed timers stay in the queue until they reach its top.
  std::priority_queue<Due, std::vector<Due>, std::greater<>> queue_;
  std::vector<Due> held_;  ///< Taken from the queue because their executors stand still.
  std::vector<Timer> slots_;
  std::vector<size_t> free_slots_;
  uint64_t added_ = 0;
};

}  // namespace multiraft::env
