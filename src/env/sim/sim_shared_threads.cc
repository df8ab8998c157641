#include "env/sim/sim_shared_threads.h"

#include <algorithm>
#include <utility>

#include "base/coverage.h"

namespace multiraft::env {

SimSharedThreads::SimSharedThreads(std::vector<std::unique_ptr<SimExecutor>> executors,
                                   const Clock& clock, std::optional<uint64_t> seed)
    : clock_(clock),
      random_(seed),
      sharers_(executors.size(), 1),
      cpu_ns_(executors.size()),
      executors_(std::move(executors)),
      advanced_at_(clock.now()) {
  for (size_t i = 0; i < executors_.size(); ++i) executors_[i]->sharers_ = &sharers_[i];
}

void SimSharedThreads::place(size_t executor, size_t thread) {
  SimExecutor& moved = *executors_[executor];
  if (moved.sharers_ == &sharers_[thread]) return;
  // Like a real one, it moves at some point between its other tasks.
  moved.post([&moved, sharers = &sharers_[thread]] {
    if (moved.sharers_ == sharers) return;
    MR_COVERAGE("sim: executor moved to another thread");
    --*std::exchange(moved.sharers_, sharers);
    ++*sharers;
  });
}

void SimSharedThreads::advance() {
  const MonotonicTime now = clock_.now();
  const int64_t passed_ns = now - std::exchange(advanced_at_, now);
  for (size_t thread = 0; thread < cpu_ns_.size(); ++thread) {
    const auto sharers = static_cast<int64_t>(sharers_[thread]);
    cpu_ns_[thread] += passed_ns * std::min<int64_t>(percent_ * sharers, 100) / 100;
  }
  if (!random_ || now < phase_ends_) return;
  // Bursts are short, because a node gathers its work only after a long calm.
  percent_ = percent_ == 0 ? static_cast<int64_t>(random_->between(25, 100)) : 0;
  const uint64_t ms = percent_ == 0 ? random_->between(100, 5'000) : random_->between(100, 500);
  phase_ends_ = now + static_cast<int64_t>(ms) * kMillisecond;
}

ThreadUse SimSharedThreads::use(size_t thread) {
  advance();
  ThreadUse use{.cpu_ns = cpu_ns_[thread], .occupied_ns = cpu_ns_[thread], .running = {}};
  for (size_t i = 0; i < executors_.size(); ++i) {
    if (executors_[i]->sharers_ != &sharers_[thread] || !executors_[i]->paused_) continue;
    use.overdue_ns = kSecond;
    use.running = i;
  }
  return use;
}

void SimSharedThreads::stop() {
  for (const auto& executor : executors_) executor->stop();
}

}  // namespace multiraft::env
