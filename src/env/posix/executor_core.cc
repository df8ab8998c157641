#include "env/posix/executor_core.h"

#include <algorithm>

#include "base/assert.h"
#include "base/thread_role.h"
#include "env/posix/posix_clock.h"

namespace multiraft::env {
namespace {

/// Limit for I/O completions in one round. Sockets that are always ready would otherwise delay the
/// deferred tasks, which answer them, forever.
constexpr int kCompletionsPerRound = 256;
/// A completion that receives megabytes takes milliseconds, so their time is limited too.
constexpr int64_t kCompletionsNsPerRound = 2 * kMillisecond;
constexpr int64_t kBacklogNsMax = 50 * kMillisecond;
/// Cancelled timers that may stay in the heap before it is rebuilt.
constexpr size_t kDeadTimersMin = 64;

/// Most visits end within a microsecond, which is much less than a sleep would cost.
constexpr int kSpinsMax = 200;

/// Its address identifies the thread.
thread_local const char t_thread = 0;

}  // namespace

ExecutorCore::ExecutorCore(std::shared_ptr<EventLoops> loops, size_t index)
    : loops_(std::move(loops)),
      index_(index),
      reactor_(loops_->loops[index].poller(), index),
      loop_(&loops_->loops[index]),
      wanted_loop_(loop_.load()) {
  loops_->cores[index] = this;
}

bool ExecutorCore::in_executor() const {
  return holder_.load(std::memory_order_relaxed) == &t_thread;
}

bool ExecutorCore::is_on_its_threads() const {
  return std::ranges::any_of(loops_->loops, &EventLoop::is_this_thread);
}

void ExecutorCore::post(Task task) {
  if (in_executor()) {
    if (closed_) return;
    local_.push_back(std::move(task));
    ++local_queued_;
    return;
  }
  {
    const MutexLock lock(mutex_);
    if (stopping_) return;
    remote_.push_back(std::move(task));
    // Only the first task of a batch must wake the loop, which then finds the others.
    if (std::exchange(has_woken_, true)) return;
  }
  loop_.load()->wake(index_);
}

void ExecutorCore::request_stop() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  loop_.load()->wake(index_);
}

// -- Entering and moving.

void ExecutorCore::hold() { holder_.store(&t_thread, std::memory_order_relaxed); }

void ExecutorCore::enter() {
  for (int spins = 0; !entry_.try_lock(); ++spins) {
    if (spins < kSpinsMax) continue;
    entry_.lock();
    break;
  }
  hold();
}

bool ExecutorCore::enter_if_neighbour() {
  if (!loop_.load()->is_this_thread() || !entry_.try_lock()) return false;
  hold();
  return true;
}

bool ExecutorCore::enter_from(EventLoop& loop) {
  // Without the first check, this loop could wait for a long task on the new one.
  if (loop_.load() != &loop) return false;
  enter();
  if (loop_.load() != &loop || closed_) {
    leave();
    return false;
  }
  t_executor_role = this;
  if (is_prioritized_) loop.prioritize();
  return true;
}

void ExecutorCore::leave() {
  const bool has_earlier_timer = !heap_.empty() && heap_.front().when < announced_timer_;
  if (has_earlier_timer) announced_timer_ = heap_.front().when;
  const bool must_wake = has_earlier_timer || has_work();
  const void* const role = t_executor_role;
  release();
  t_executor_role = role;
  if (must_wake) loop_.load()->wake(index_);
}

void ExecutorCore::release() {
  EventLoop* const wanted = wanted_loop_.load(std::memory_order_relaxed);
  const bool moves = wanted != loop_.load(std::memory_order_relaxed) && !closed_;
  if (moves) move_to(*wanted);
  t_executor_role = nullptr;
  holder_.store(nullptr, std::memory_order_relaxed);
  entry_.unlock();
  if (moves) wanted->wake(index_);
}

void ExecutorCore::move_to(EventLoop& loop) {
  {
    const MutexLock lock(mutex_);
    loop_.store(&loop);
  }
  reactor_.move_to(loop.poller());
}

void ExecutorCore::place(size_t loop) {
  EventLoop* const wanted = &loops_->loops[loop];
  wanted_loop_.store(wanted);
  if (loop_.load() == wanted || !entry_.try_lock()) return;  // The lock holder moves it.
  leave();
}

// -- The stages of a round.

bool ExecutorCore::receive() {
  // Some are left if the executor has moved in the middle of a round.
  while (run_continued()) {
  }
  run_ready(monotonic_now());
  run_completed();
  run_due_timers();
  run_completed();
  run_posted();
  return !local_.empty() && !is_last_round_;
}

bool ExecutorCore::has_work() const {
  return !completed_.empty() || !local_.empty() || !deferred_.empty() || !continued_.empty() ||
         (reactor_.has_completions() && !closed_);
}

MonotonicTime ExecutorCore::announce_first_timer() {
  while (!heap_.empty() && !timers_.contains(heap_.front().id)) {
    std::pop_heap(heap_.begin(), heap_.end());
    heap_.pop_back();
  }
  return announced_timer_ = heap_.empty() ? EventLoop::kNever : heap_.front().when;
}

void ExecutorCore::run_ready(MonotonicTime now) {
  // A heartbeat may be behind megabytes on its connection. Reading those would take seconds if the
  // rounds have long tasks. So as long as a backlog lasts, it gets at least as much time as the
  // rest of the previous round has taken.
  const MonotonicTime since = std::exchange(backlog_left_at_, std::nullopt).value_or(now);
  const MonotonicTime earliest_end = now + std::min(now - since, kBacklogNsMax);
  const MonotonicTime usual_end = now + kCompletionsNsPerRound;
  for (int done = 1; reactor_.poll_one(now); ++done) {
    if (now >= earliest_end && (done >= kCompletionsPerRound || now >= usual_end)) {
      // If the thread was preempted, the time has passed without much work.
      reactor_.poll_prioritized();
      backlog_left_at_ = monotonic_now();
      return;
    }
  }
}

void ExecutorCore::complete(Task task) {
  MR_ASSERT(in_executor());
  if (!closed_) completed_.push_back(std::move(task));
}

void ExecutorCore::run_completed() {
  if (completed_.empty()) return;
  batch_.swap(completed_);
  for (Task& task : batch_) std::exchange(task, nullptr)();
  batch_.clear();
}

void ExecutorCore::run_posted() {
  if (is_last_round_) return;
  batch_.swap(local_);
  for (Task& task : batch_) {
    std::exchange(task, nullptr)();
    ++local_ran_;
  }
  batch_.clear();
  {
    const MutexLock lock(mutex_);
    batch_.swap(remote_);
    has_woken_ = false;
    is_last_round_ = stopping_;
  }
  for (Task& task : batch_) std::exchange(task, nullptr)();
  batch_.clear();
}

bool ExecutorCore::run_deferred() {
  if (!deferred_.empty()) {
    run_due_timers();
    run_completed();
  }
  // Deferred tasks that defer again, or wait for tasks posted in this round, continue in the next
  // one.
  is_deferring_ = !is_last_round_;
  size_t count = deferred_.size();
  while (count-- > 0 && deferred_.front().after_local <= local_ran_) {
    Task task = std::move(deferred_.front().task);
    deferred_.pop_front();
    task();
  }
  is_deferring_ = false;
  if (is_last_round_) end();
  return !continued_.empty();
}

void ExecutorCore::after_neighbours(Task task) {
  MR_ASSERT(in_executor());
  if (!is_deferring_ || !loop_.load()->has_several_in_round()) return task();
  continued_.push_back(std::move(task));
}

bool ExecutorCore::run_continued() {
  if (continued_.empty()) return false;
  is_deferring_ = true;
  batch_.swap(continued_);
  for (Task& task : batch_) std::exchange(task, nullptr)();
  batch_.clear();
  is_deferring_ = false;
  return !continued_.empty();
}

void ExecutorCore::defer(Task task) {
  MR_ASSERT(in_executor());
  if (closed_) return;
  deferred_.push_back({local_queued_, std::move(task)});
}

TimerId ExecutorCore::run_at(MonotonicTime when, Task task) {
  MR_ASSERT(in_executor());
  const TimerId id = next_timer_++;
  if (closed_) return id;
  timers_.emplace(id, std::move(task));
  heap_.push_back({when, id});
  std::push_heap(heap_.begin(), heap_.end());
  drop_dead_timers();
  return id;
}

void ExecutorCore::cancel(TimerId timer) {
  MR_ASSERT(in_executor());
  // Move it out first: its destructor may call this object again.
  const auto it = timers_.find(timer);
  if (it == timers_.end()) return;
  const Task cancelled = std::move(it->second);
  timers_.erase(it);
}

void ExecutorCore::drop_dead_timers() {
  if (heap_.size() < 2 * timers_.size() + kDeadTimersMin) return;
  std::erase_if(heap_, [this](const HeapTimer& timer) { return !timers_.contains(timer.id); });
  std::make_heap(heap_.begin(), heap_.end());
}

void ExecutorCore::run_due_timers() {
  if (heap_.empty()) return;
  const MonotonicTime now = monotonic_now();
  // Timers set by other timers wait for the next round, even if they are due already.
  const TimerId end = next_timer_;
  while (!heap_.empty() && heap_.front().when <= now && heap_.front().id < end) {
    const TimerId id = heap_.front().id;
    std::pop_heap(heap_.begin(), heap_.end());
    heap_.pop_back();
    const auto it = timers_.find(id);
    if (it == timers_.end()) continue;
    Task task = std::move(it->second);
    timers_.erase(it);
    task();
  }
}

void ExecutorCore::attach(ExecutorResident& resident) {
  MR_ASSERT(in_executor());
  residents_.insert(&resident);
}

void ExecutorCore::detach(ExecutorResident& resident) { residents_.erase(&resident); }

void ExecutorCore::end() {
  closed_ = true;
  // Destructors of tasks may close streams and cancel timers. So tasks are taken out of a container
  // before they are destroyed.
  while (!residents_.empty()) {
    ExecutorResident* resident = *residents_.begin();
    residents_.erase(residents_.begin());
    resident->executor_ended();
  }
  { const std::vector<Task> dropped = std::exchange(local_, {}); }
  { const std::vector<Task> dropped = std::exchange(completed_, {}); }
  { const std::deque<Deferred> dropped = std::exchange(deferred_, {}); }
  { const absl::flat_hash_map<TimerId, Task> dropped = std::exchange(timers_, {}); }
  // Runs the completions with ECANCELED, whose handlers hold the residents.
  for (MonotonicTime now = monotonic_now(); reactor_.poll_one(now);) {
  }
  ended_.store(true, std::memory_order_release);
  ended_.notify_all();
  if (loops_->cores_alive.fetch_sub(1) > 1) return;
  for (EventLoop& loop : loops_->loops) loop.wake();
}

}  // namespace multiraft::env
