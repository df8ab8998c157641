#include "env/sim/sim_timers.h"

#include <utility>

#include "base/assert.h"

namespace multiraft::env {

TimerId SimTimers::add(MonotonicTime when, SimExecutor& executor, Task task,
                       MonotonicTime not_before) {
  if (free_slots_.empty()) {
    free_slots_.push_back(slots_.size());
    slots_.emplace_back();
  }
  const size_t slot = free_slots_.back();
  free_slots_.pop_back();
  MR_ASSERT(slot_of(slot) == slot);
  Timer& timer = slots_[slot];
  timer.id = ++added_ << kSlotBits | slot;
  timer.executor = &executor;
  timer.task = std::move(task);
  timer.not_before = not_before;
  queue_.push({when, timer.id});
  return timer.id;
}

SimTimers::Timer SimTimers::remove(TimerId id) {
  const size_t slot = slot_of(id);
  if (id == 0 || slot >= slots_.size() || slots_[slot].id != id) return {};
  free_slots_.push_back(slot);
  Timer& timer = slots_[slot];
  return {std::exchange(timer.id, 0), std::exchange(timer.executor, nullptr), std::move(timer.task),
          timer.not_before};
}

std::vector<SimTimers::Timer> SimTimers::remove_all_of(const SimExecutor& executor) {
  std::vector<Timer> removed;
  for (const Timer& timer : slots_) {
    if (timer.executor == &executor) removed.push_back(remove(timer.id));
  }
  return removed;
}

std::optional<SimTimers::Due> SimTimers::first() {
  for (; !queue_.empty(); queue_.pop()) {
    const Due& due = queue_.top();
    const Timer& timer = slots_[slot_of(due.id)];
    if (timer.id != due.id) continue;
    if (!timer.executor->stands()) return due;
    held_.push_back(due);
  }
  return std::nullopt;
}

void SimTimers::postpone_first(MonotonicTime when) {
  const TimerId id = queue_.top().id;
  queue_.pop();
  queue_.push({when, id});
}

void SimTimers::executor_resumed() {
  for (const Due& due : held_) queue_.push(due);
  held_.clear();
}

}  // namespace multiraft::env
