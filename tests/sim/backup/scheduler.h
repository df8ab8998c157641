#pragma once
// Threads that block as real ones do, but run one at a time and in simulated time.

#include <cstdint>
#include <limits>
#include <memory>
#include <vector>

#include "base/prng.h"
#include "base/task.h"
#include "env/clock.h"

namespace multiraft::backup_sim {

inline constexpr int64_t kNever = std::numeric_limits<int64_t>::max();
inline constexpr int64_t kSecond = env::kSecond;
inline constexpr int64_t kMinute = 60 * kSecond;
inline constexpr int64_t kHour = 60 * kMinute;
inline constexpr int64_t kDay = 24 * kHour;

/// Uniform in [low_ns, high_ns].
inline int64_t random_ns(Prng& random, int64_t low_ns, int64_t high_ns) {
  return low_ns + static_cast<int64_t>(random.below(static_cast<uint64_t>(high_ns - low_ns) + 1));
}

class Process;

/// The threads of one group can be suspended together, as by SIGSTOP.
struct ThreadGroup {
  Process* process = nullptr;
  int64_t suspended_until_ns = 0;
};

/// Each thread is a stack on the caller's own thread. It runs until it waits, and the seed then
/// chooses among those that are ready. Time passes only while all of them wait.
class Scheduler {
 public:
  explicit Scheduler(uint64_t seed);
  ~Scheduler();

  /// The scheduler whose run() is in progress, or null.
  static Scheduler* active();
  /// Returns when `main` has returned. Threads that have not ended by then never continue.
  void run(Task main);

  /// The time that has really passed, whatever the simulated clocks show.
  int64_t now_ns() const { return now_ns_; }
  /// `group` outlives the thread, or is null.
  void spawn(const ThreadGroup* group, Task body);
  /// Identifies the calling thread.
  const void* self() const { return current_; }
  const ThreadGroup* own_group() const;
  size_t thread_count() const { return threads_.size(); }
  /// Blocks until wake(address) or the deadline, and returns false in the second case.
  bool wait(const void* address, int64_t deadline_ns = kNever);
  void wake(const void* address);
  void sleep(int64_t duration_ns) { wait(nullptr, now_ns_ + duration_ns); }

 private:
  struct Thread;

  static void enter();
  Thread* choose_next();

  Prng random_;
  int64_t now_ns_ = 0;
  uint64_t switches_at_this_time_ = 0;
  std::vector<std::unique_ptr<Thread>> threads_;  ///< The first is the caller of run().
  std::vector<std::unique_ptr<Thread>> ended_;    ///< Their stacks are used again.
  Thread* current_ = nullptr;
};

}  // namespace multiraft::backup_sim
