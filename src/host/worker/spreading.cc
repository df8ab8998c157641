#include "host/worker/spreading.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace multiraft::host {
namespace {

constexpr int64_t kIntervalNs = 25 * env::kMillisecond;
/// A node that does almost nothing should not wake up often either.
constexpr int64_t kIdleIntervalNs = 100 * env::kMillisecond;
constexpr int64_t kIdlePercent = 3;
/// CPU time is exact, so a short time shows it.
constexpr size_t kCpuSteps = 2;
/// A thread that is waiting for a processor looks blocked until it gets one.
constexpr size_t kRecentSteps = 8;

}  // namespace

Spreading::Spreading(uint32_t workers) : workers_(workers), homes_(workers + 1) {
  std::ranges::iota(homes_, 0);
}

size_t Spreading::thread_of(size_t executor) const {
  const bool is_log = executor == workers_;
  return homes_[is_log && threads_ > 1 ? executor : executor % threads_];
}

int64_t Spreading::interval_ns() const {
  const bool is_idle = threads_ == 1 && samples_.size() > kRecentSteps &&
                       percent(0, 1, &env::ThreadUse::cpu_ns) < kIdlePercent &&
                       recent_percent(0) < kIdlePercent;
  return is_idle ? kIdleIntervalNs : kIntervalNs;
}

void Spreading::observe(env::MonotonicTime now, std::vector<env::ThreadUse> threads) {
  // If this call is late too, the whole process has stood still.
  const bool was_paused = !samples_.empty() && now - samples_.front().at > interval_ns() + kStuckNs;
  samples_.emplace_front(now, std::move(threads));
  if (samples_.size() > kRecentSteps + 1) samples_.pop_back();
  if (was_paused) return begin_with(threads_, now);
  if (isolate_stuck_threads(samples_.front())) return spread(workers_, now);
  if (threads_ < workers_ && is_busy()) return spread(std::min(2 * threads_, workers_), now);
  if (threads_ == 1 || samples_.size() <= kRecentSteps) return;
  needed_while_calm_ = std::max(needed_while_calm_, threads_needed());
  if (needed_while_calm_ == threads_) {
    calm_since_ = now;
    needed_while_calm_ = 1;
  } else if (now - calm_since_ >= calm_ns_) {
    gathered_at_ = now;
    std::ranges::iota(homes_, 0);  // The names of the threads fit their workers again.
    begin_with(needed_while_calm_, now);
  }
}

bool Spreading::isolate_stuck_threads(const Sample& sample) {
  bool has_any = false;
  for (size_t thread = 0; thread < homes_.size(); ++thread) {
    const env::ThreadUse& use = sample.threads[thread];
    if (use.overdue_ns < kStuckNs) continue;
    has_any = true;
    if (use.running) std::swap(homes_[*use.running], *std::ranges::find(homes_, thread));
  }
  return has_any;
}

bool Spreading::is_busy() const {
  for (size_t slot = 0; slot < threads_ && samples_.size() > kCpuSteps; ++slot) {
    if (percent(slot, kCpuSteps, &env::ThreadUse::cpu_ns) >= kBusyPercent) return true;
    if (samples_.size() > kRecentSteps && recent_percent(slot) >= kBusyPercent) return true;
  }
  return false;
}

uint32_t Spreading::threads_needed() const {
  for (uint32_t fewer = 1; fewer < threads_; fewer *= 2) {
    std::vector<int64_t> sums(fewer);
    for (size_t slot = 0; slot < threads_; ++slot) sums[slot % fewer] += recent_percent(slot);
    if (fewer == 1) sums[0] += recent_percent(workers_);
    if (std::ranges::max(sums) <= kCalmPercent) return fewer;
  }
  return threads_;
}

int64_t Spreading::percent(size_t slot, size_t age, int64_t env::ThreadUse::*counter) const {
  const Sample& last = samples_.front();
  const Sample& first = samples_[age];
  const size_t thread = homes_[slot];
  const int64_t used_ns = last.threads[thread].*counter - first.threads[thread].*counter;
  return 100 * used_ns / std::max<int64_t>(last.at - first.at, 1);
}

int64_t Spreading::recent_percent(size_t slot) const {
  return std::max(percent(slot, kRecentSteps, &env::ThreadUse::cpu_ns),
                  percent(slot, kRecentSteps, &env::ThreadUse::occupied_ns));
}

void Spreading::spread(uint32_t threads, env::MonotonicTime now) {
  if (const env::MonotonicTime gathered = std::exchange(gathered_at_, {}); gathered.ns != 0) {
    calm_ns_ = now - gathered < kCalmNsMax ? std::min(2 * calm_ns_, kCalmNsMax) : kCalmNsMin;
  }
  begin_with(threads, now);
}

void Spreading::begin_with(uint32_t threads, env::MonotonicTime now) {
  threads_ = threads;
  samples_.resize(1);
  calm_since_ = now;
  needed_while_calm_ = 1;
}

}  // namespace multiraft::host
