#pragma once
// Time and randomness for calls that run on a thread of the program. They cannot use the node's
// environment, because they may outlive the node.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "base/backoff.h"
#include "base/mutex.h"
#include "env/clock.h"
#include "env/posix/posix_clock.h"
#include "env/posix/system_random.h"

namespace multiraft::library {

inline uint64_t random_number() { return env::system_random_u64(); }

/// 128 random bits as text.
inline std::string random_id() {
  return std::to_string(random_number()) + "-" + std::to_string(random_number());
}

/// The time limit of a call, and the pauses between its attempts.
class RetryTimer {
 public:
  explicit RetryTimer(int64_t timeout_ms) : timeout_ms_(timeout_ms) {}

  int64_t passed_ms() const { return (env::monotonic_now() - start_) / env::kMillisecond; }
  int64_t left_ms() const {
    const int64_t passed = passed_ms();
    return passed < timeout_ms_ ? timeout_ms_ - passed : 0;
  }
  void pause() {
    Prng random(random_number());
    const int64_t pause_ms = backoff_.next_ns(random) / env::kMillisecond;
    Mutex mutex;
    const MutexLock lock(mutex);
    Condition().wait_for(mutex, std::chrono::milliseconds(std::min(pause_ms, left_ms())),
                         [] { return false; });
  }

 private:
  const int64_t timeout_ms_;
  const env::MonotonicTime start_ = env::monotonic_now();
  Backoff backoff_{2 * env::kMillisecond, 250 * env::kMillisecond};
};

}  // namespace multiraft::library
