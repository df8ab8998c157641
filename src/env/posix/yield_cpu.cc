#include "env/yield_cpu.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "env/posix/posix_clock.h"

namespace multiraft::env {
namespace {

struct PriorityLoops {
  Mutex mutex;  ///< A loop takes it only when it starts and ends.
  std::vector<const PriorityLoop*> all MR_GUARDED_BY(mutex);
};

/// Never destroyed, because RocksDB's threads may outlive main().
PriorityLoops& priority_loops() {
  static auto* const kLoops = new PriorityLoops;
  return *kLoops;
}

/// The time that a thread may spend waiting, which it earns by working.
struct WaitCredit {
  int64_t wait_per_work;
  int64_t ns_max;
  int64_t ns = ns_max;

  void earn(int64_t work_ns) { ns = std::min(ns + wait_per_work * work_ns, ns_max); }
};

}  // namespace

PriorityLoop::PriorityLoop() {
  PriorityLoops& loops = priority_loops();
  const MutexLock lock(loops.mutex);
  loops.all.push_back(this);
}

PriorityLoop::~PriorityLoop() {
  PriorityLoops& loops = priority_loops();
  const MutexLock lock(loops.mutex);
  std::erase(loops.all, this);
}

bool PriorityLoop::is_any_late(MonotonicTime now) {
  PriorityLoops& loops = priority_loops();
  const MutexLock lock(loops.mutex);
  return std::ranges::any_of(loops.all, [now](const PriorityLoop* loop) {
    const int64_t began_ns = loop->began_ns_.load(std::memory_order_relaxed);
    return began_ns != 0 && now.ns - began_ns >= kLateNs && now.ns - began_ns < kBlockedNs;
  });
}

void yield_cpu() {
  constexpr int64_t kContendedYieldNs = kMillisecond / 2;
  static thread_local MonotonicTime returned_at = monotonic_now();
  static thread_local WaitCredit yielding{3, 100 * kMillisecond};
  static thread_local WaitCredit sleeping{8, 500 * kMillisecond};

  const MonotonicTime called_at = monotonic_now();
  yielding.earn(called_at - returned_at);
  sleeping.earn(called_at - returned_at);
  if (yielding.ns > 0) std::this_thread::yield();
  const MonotonicTime yielded_at = returned_at = monotonic_now();
  yielding.ns -= yielded_at - called_at;
  if (yielding.ns > 0 && yielded_at - called_at < kContendedYieldNs) return;
  // A thread that yields keeps its fair share of the CPUs. Only one that sleeps gives it up.
  while (returned_at - yielded_at < sleeping.ns && PriorityLoop::is_any_late(returned_at)) {
    std::this_thread::sleep_for(std::chrono::milliseconds(4));
    returned_at = monotonic_now();
  }
  sleeping.ns -= returned_at - yielded_at;
}

}  // namespace multiraft::env
