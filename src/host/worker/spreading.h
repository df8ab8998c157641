#pragma once
// Decides over how many threads a node spreads its workers (docs/adr/0071-threads-follow-load.md).

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "env/clock.h"
#include "env/shared_threads.h"

namespace multiraft::host {

/// With n threads, worker i shares its thread with worker i % n. The executor of the log comes
/// after those of the workers; it has a thread of its own unless n is 1. No I/O, no clock.
class Spreading {
 public:
  /// One thread needs less CPU time than two, so the gap between these limits cannot be crossed by
  /// a change of the number alone.
  static constexpr int64_t kBusyPercent = 85;
  static constexpr int64_t kCalmPercent = 60;
  /// A thread that has been in one round for this long holds up all of its workers.
  static constexpr int64_t kStuckNs = 100 * env::kMillisecond;
  static constexpr int64_t kCalmNsMin = env::kSecond;
  static constexpr int64_t kCalmNsMax = 32 * env::kSecond;

  explicit Spreading(uint32_t workers);

  /// `threads` has one element for each executor.
  void observe(env::MonotonicTime now, std::vector<env::ThreadUse> threads);
  /// When observe() should be called again.
  int64_t interval_ns() const;

  /// A power of two, or the number of workers.
  uint32_t threads() const { return threads_; }
  size_t thread_of(size_t executor) const;

 private:
  struct Sample {
    env::MonotonicTime at;
    std::vector<env::ThreadUse> threads;
  };

  bool isolate_stuck_threads(const Sample& sample);
  bool is_busy() const;
  /// The fewest threads on which the recent load would be calm.
  uint32_t threads_needed() const;
  /// The use of a slot's thread since the sample that is `age` steps old.
  int64_t percent(size_t slot, size_t age, int64_t env::ThreadUse::*counter) const;
  int64_t recent_percent(size_t slot) const;
  void spread(uint32_t threads, env::MonotonicTime now);
  void begin_with(uint32_t threads, env::MonotonicTime now);

  const uint32_t workers_;
  uint32_t threads_ = 1;
  /// The thread of each slot. A worker cannot leave a thread in which it is stuck, so the others
  /// do.
  std::vector<size_t> homes_;
  std::deque<Sample> samples_;  ///< Since the last change; the newest is first.
  env::MonotonicTime calm_since_;
  uint32_t needed_while_calm_ = 1;
  int64_t calm_ns_ = kCalmNsMin;  ///< It grows if the load keeps returning.
  env::MonotonicTime gathered_at_;
};

}  // namespace multiraft::host
