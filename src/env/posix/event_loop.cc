#include "env/posix/event_loop.h"

#include <algorithm>
#include <utility>

#include "env/posix/executor_core.h"
#include "env/posix/posix_clock.h"

namespace multiraft::env {
namespace {

/// A request reaches the executor of its group in the second pass, or in the third.
constexpr int kPassesMax = 4;
/// Once a round has taken this long, its deferred tasks wait for no further pass.
constexpr int64_t kPassesNsMax = 2 * kMillisecond;

thread_local const EventLoop* t_loop = nullptr;

}  // namespace

EventLoops::EventLoops(size_t count) : cores(count), cores_alive(count) {
  for (size_t i = 0; i < count; ++i) loops.emplace_back(*this, count);
}

void EventLoop::List::add(size_t executor) {
  if (std::exchange(has[executor], 1) == 0) members.push_back(executor);
}

void EventLoop::List::clear() {
  for (const size_t executor : members) has[executor] = 0;
  members.clear();
}

EventLoop::EventLoop(EventLoops& all, size_t executors)
    : all_(all),
      poller_(executors),
      woken_(executors),
      waiting_(executors),
      pass_(executors),
      round_(executors),
      continuing_(executors),
      unfinished_(executors),
      timers_(executors, kNever) {}

bool EventLoop::is_this_thread() const { return t_loop == this; }

void EventLoop::wake(size_t executor) {
  if (is_this_thread()) return waiting_.add(executor);
  bool was_sleeping = false;
  {
    const MutexLock lock(mutex_);
    woken_.add(executor);
    was_sleeping = std::exchange(sleeping_, false);
  }
  if (was_sleeping) poller_.wake();
}

void EventLoop::run() {
  t_loop = this;
  while (all_.cores_alive.load(std::memory_order_acquire) > 0) {
    const MonotonicTime now = monotonic_now();
    if (const int64_t awake = awake_.load(std::memory_order_relaxed); awake % 2 == 0) {
      awake_.store(awake - 2 * now.ns + 1, std::memory_order_relaxed);
    }
    round_due_ns_.store(now.ns, std::memory_order_relaxed);
    if (priority_) priority_->begin_round(now);
    run_round(now);
    if (waiting_.members.empty() && poller_.touched().empty()) sleep();
  }
  priority_.reset();
  t_loop = nullptr;
}

void EventLoop::run_round(MonotonicTime now) {
  if (now - poller_.fetched_at() >= Poller::kIntervalNs) poller_.fetch();
  for (size_t executor = 0; executor < timers_.size(); ++executor) {
    if (timers_[executor] <= now) waiting_.add(executor);
  }
  const int passes = timers_.size() > 1 ? kPassesMax : 1;
  for (int pass = 0; pass < passes; ++pass) {
    collect();
    if (waiting_.members.empty() || (pass > 0 && monotonic_now() - now > kPassesNsMax)) break;
    std::swap(pass_, waiting_);
    for (const size_t executor : pass_.members) round_.add(executor);
    run_stage(&ExecutorCore::receive, pass_, waiting_);
    pass_.clear();
  }
  run_stage(&ExecutorCore::run_deferred, round_, continuing_);
  while (!continuing_.members.empty()) {
    std::swap(pass_, continuing_);
    run_stage(&ExecutorCore::run_continued, pass_, continuing_);
    pass_.clear();
  }
  round_.clear();
  for (const size_t executor : unfinished_.members) waiting_.add(executor);
  unfinished_.clear();
}

void EventLoop::collect() {
  for (const size_t executor : poller_.touched()) {
    // An executor that fetches events takes its own at once.
    if (!poller_.events_of(executor).empty()) waiting_.add(executor);
  }
  poller_.touched().clear();
  const MutexLock lock(mutex_);
  sleeping_ = false;
  for (const size_t executor : woken_.members) waiting_.add(executor);
  woken_.clear();
}

void EventLoop::run_stage(Stage stage, const List& list, List& again) {
  for (const size_t executor : list.members) {
    ExecutorCore& core = *all_.cores[executor];
    if (!core.enter_from(*this)) {
      timers_[executor] = kNever;
      poller_.events_of(executor).clear();  // Its new poller reports them again.
      continue;
    }
    running_.store(executor, std::memory_order_relaxed);
    if ((core.*stage)()) {
      again.add(executor);
    } else if (stage != &ExecutorCore::receive && core.has_work()) {
      unfinished_.add(executor);
    }
    timers_[executor] = core.announce_first_timer();
    running_.store(kNobody, std::memory_order_relaxed);
    core.release();
  }
}

void EventLoop::sleep() {
  {
    const MutexLock lock(mutex_);
    if (!woken_.members.empty()) return;
    sleeping_ = true;
  }
  // The last round may have fetched the event of the final wake().
  if (all_.cores_alive.load(std::memory_order_acquire) == 0) return;
  const MonotonicTime deadline = std::ranges::min(timers_);
  awake_.store(2 * awake_ns(monotonic_now()), std::memory_order_relaxed);
  round_due_ns_.store(deadline.ns, std::memory_order_relaxed);
  if (priority_) priority_->rest();
  poller_.wait(deadline);
}

int64_t EventLoop::awake_ns(MonotonicTime now) const {
  const int64_t awake = awake_.load(std::memory_order_relaxed);
  return awake % 2 == 0 ? awake / 2 : (awake - 1) / 2 + now.ns;
}

int64_t EventLoop::overdue_ns(MonotonicTime now) const {
  return now.ns - std::min(now.ns, round_due_ns_.load(std::memory_order_relaxed));
}

std::optional<size_t> EventLoop::running() const {
  const size_t executor = running_.load(std::memory_order_relaxed);
  return executor == kNobody ? std::nullopt : std::optional(executor);
}

}  // namespace multiraft::env
