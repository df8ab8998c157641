#include "env/posix/executor_core.h"

#include <algorithm>

#include "base/assert.h"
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

thread_local const ExecutorCore* t_current = nullptr;

}  // namespace

bool ExecutorCore::in_executor() const { return t_current == this; }

void ExecutorCore::post(Task task) {
  if (in_executor()) {
    if (closed_) return;
    local_.push_back(std::move(task));
    ++local_queued_;
    return;
  }
  bool wake = false;
  {
    MutexLock lock(mutex_);
    if (stopping_) return;
    remote_.push_back(std::move(task));
    // Only the first task of a batch must wake the thread, which then finds the others.
    wake = std::exchange(sleeping_, false);
  }
  if (wake) reactor_.wake();
}

void ExecutorCore::request_stop() {
  bool wake = false;
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    wake = std::exchange(sleeping_, false);
  }
  if (wake) reactor_.wake();
}

void ExecutorCore::run() {
  t_current = this;
  for (;;) {
    const MonotonicTime now = monotonic_now();
    if (priority_) priority_->begin_round(now);
    run_ready(now);
    run_completed();
    run_due_timers();
    run_completed();
    const bool last_round = run_posted();
    if (!deferred_.empty()) {
      run_due_timers();
      run_completed();
    }
    run_deferred();
    if (last_round) break;
    if (prepare_to_sleep()) sleep();
  }
  priority_.reset();
  drop_everything();
  ended_.store(true, std::memory_order_release);
  t_current = nullptr;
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

/// Runs the tasks posted before. True if a stop was requested: then all earlier tasks have run.
bool ExecutorCore::run_posted() {
  bool stopping = false;
  batch_.swap(local_);
  for (Task& task : batch_) {
    std::exchange(task, nullptr)();
    ++local_ran_;
  }
  batch_.clear();
  {
    MutexLock lock(mutex_);
    batch_.swap(remote_);
    sleeping_ = false;
    stopping = stopping_;
  }
  for (Task& task : batch_) std::exchange(task, nullptr)();
  batch_.clear();
  return stopping;
}

void ExecutorCore::run_deferred() {
  // Deferred tasks that defer again, or wait for tasks posted in this round, continue in the next
  // one.
  size_t count = deferred_.size();
  while (count-- > 0 && deferred_.front().after_local <= local_ran_) {
    Task task = std::move(deferred_.front().task);
    deferred_.pop_front();
    task();
  }
}

bool ExecutorCore::prepare_to_sleep() {
  if (!completed_.empty() || !local_.empty() || !deferred_.empty()) return false;
  MutexLock lock(mutex_);
  if (!remote_.empty() || stopping_) return false;
  sleeping_ = true;
  return true;
}

void ExecutorCore::sleep() {
  while (!heap_.empty() && !timers_.contains(heap_.front().id)) {
    std::pop_heap(heap_.begin(), heap_.end());
    heap_.pop_back();
  }
  if (priority_) priority_->rest();
  reactor_.wait(heap_.empty() ? nullptr : &heap_.front().when);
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

void ExecutorCore::drop_everything() {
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
}

}  // namespace multiraft::env
