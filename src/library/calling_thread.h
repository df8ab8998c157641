#pragma once
// Time and randomness for calls that run on a thread of the program. They cannot use the node's
// environment, because they may outlive the node.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <random>
#include <string>
#include <thread>

#include "base/backoff.h"
#include "env/clock.h"

namespace multiraft::library {

inline uint64_t random_number() {
  thread_local std::random_device device;
  return uint64_t{device()} << 32 | device();
}

/// 128 random bits as text.
inline std::string random_id() {
  return std::to_string(random_number()) + "-" + std::to_string(random_number());
}

/// The time limit of a call, and the pauses between its attempts.
class RetryTimer {
 public:
  explicit RetryTimer(int64_t timeout_ms) : timeout_ms_(timeout_ms) {}

  int64_t left_ms() const {
    const int64_t passed_ms = (Clock::now() - start_) / std::chrono::milliseconds(1);
    return passed_ms < timeout_ms_ ? timeout_ms_ - passed_ms : 0;
  }
  void pause() {
    Prng random(random_number());
    const int64_t pause_ms = backoff_.next_ns(random) / env::kMillisecond;
    std::this_thread::sleep_for(std::chrono::milliseconds(std::min(pause_ms, left_ms())));
  }

 private:
  using Clock = std::chrono::steady_clock;

  const int64_t timeout_ms_;
  const Clock::time_point start_ = Clock::now();
  Backoff backoff_{2 * env::kMillisecond, 250 * env::kMillisecond};
};

}  // namespace multiraft::library
