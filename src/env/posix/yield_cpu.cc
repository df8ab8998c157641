#include "env/yield_cpu.h"

#include <algorithm>
#include <chrono>
#include <thread>

namespace multiraft::env {

void yield_cpu() {
  using Steady = std::chrono::steady_clock;
  constexpr int kWaitPerWork = 3;
  constexpr Steady::duration kCreditMax = std::chrono::milliseconds(100);
  static thread_local Steady::time_point returned_at = Steady::now();
  static thread_local Steady::duration credit = kCreditMax;

  const Steady::time_point called_at = Steady::now();
  credit = std::min(credit + kWaitPerWork * (called_at - returned_at), kCreditMax);
  if (credit > Steady::duration::zero()) std::this_thread::yield();
  returned_at = Steady::now();
  credit -= returned_at - called_at;
}

}  // namespace multiraft::env
