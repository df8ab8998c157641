#pragma once
// Lets long computations give way to threads that serve requests (ADR 0058).

#include <atomic>
#include <cstdint>

#include "env/clock.h"

namespace multiraft::env {

/// Offers the CPU to threads that are waiting for it. Call it about every 100 microseconds, and
/// never while holding a lock. It returns at once if no thread is waiting.
///
/// If threads are waiting and a PriorityLoop of this process is late, it also sleeps until that
/// loop has finished its round. Both waits are limited in proportion to the thread's own work, so
/// it cannot starve. No attribute of the thread changes, and a simulation cannot observe the call.
void yield_cpu();

/// An event loop that sends heartbeats, and must therefore get a CPU before background work does.
/// Its own thread reports its rounds, with the real clock.
class PriorityLoop {
 public:
  static constexpr int64_t kLateNs = 20 * kMillisecond;
  /// A round that takes this long is blocked, and more CPU time would not help it.
  static constexpr int64_t kBlockedNs = 2 * kSecond;

  PriorityLoop();
  ~PriorityLoop();
  PriorityLoop(const PriorityLoop&) = delete;
  PriorityLoop& operator=(const PriorityLoop&) = delete;

  void begin_round(MonotonicTime now) { began_ns_.store(now.ns, std::memory_order_relaxed); }
  void rest() { begin_round({}); }
  /// Any thread.
  static bool is_any_late(MonotonicTime now);

 private:
  std::atomic<int64_t> began_ns_{0};  ///< 0 while the loop waits for events.
};

}  // namespace multiraft::env
