// Makes Mutex and Condition wait in the active Scheduler. The linker sends the calls of the C and
// C++ libraries' functions here (CMakeLists.txt), so that the code under test needs no hooks.

#include <pthread.h>

#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <ctime>
#include <mutex>

#include "base/assert.h"
#include "scheduler.h"
#include "wrapping.h"

namespace multiraft::backup_sim {

int real_lock(pthread_mutex_t* mutex) MR_REAL("pthread_mutex_lock");
int real_unlock(pthread_mutex_t* mutex) MR_REAL("pthread_mutex_unlock");
std::chrono::steady_clock::time_point real_now() MR_REAL("_ZNSt6chrono3_V212steady_clock3nowEv");

int lock_mutex(pthread_mutex_t* mutex) MR_WRAPS("pthread_mutex_lock");
int unlock_mutex(pthread_mutex_t* mutex) MR_WRAPS("pthread_mutex_unlock");
int wait_until(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
               const timespec* deadline) MR_WRAPS("pthread_cond_clockwait");
void wait_for_notification(std::condition_variable* condition, std::unique_lock<std::mutex>& lock)
    MR_WRAPS("_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE");
void notify_one(std::condition_variable* condition)
    MR_WRAPS("_ZNSt18condition_variable10notify_oneEv");
void notify_all(std::condition_variable* condition)
    MR_WRAPS("_ZNSt18condition_variable10notify_allEv");
std::chrono::steady_clock::time_point steady_now() MR_WRAPS("_ZNSt6chrono3_V212steady_clock3nowEv");

int lock_mutex(pthread_mutex_t* mutex) {
  Scheduler* const scheduler = Scheduler::active();
  if (scheduler == nullptr) return real_lock(mutex);
  while (pthread_mutex_trylock(mutex) != 0) scheduler->wait(mutex);
  return 0;
}

int unlock_mutex(pthread_mutex_t* mutex) {
  if (Scheduler* const scheduler = Scheduler::active()) scheduler->wake(mutex);
  return real_unlock(mutex);
}

int wait_until(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t /*clock*/,
               const timespec* deadline) {
  MR_ASSERT(Scheduler::active() != nullptr);
  unlock_mutex(mutex);
  const bool is_woken = Scheduler::active()->wait(
      condition, deadline == nullptr ? kNever : deadline->tv_sec * kSecond + deadline->tv_nsec);
  lock_mutex(mutex);
  return is_woken ? 0 : ETIMEDOUT;
}

void wait_for_notification(std::condition_variable* condition, std::unique_lock<std::mutex>& lock) {
  wait_until(condition->native_handle(), lock.mutex()->native_handle(), CLOCK_MONOTONIC, nullptr);
}

/// The other waiters see a spurious wakeup, which they must tolerate anyway.
void notify_one(std::condition_variable* condition) { notify_all(condition); }

void notify_all(std::condition_variable* condition) {
  if (Scheduler* const scheduler = Scheduler::active()) scheduler->wake(condition->native_handle());
}

std::chrono::steady_clock::time_point steady_now() {
  const Scheduler* const scheduler = Scheduler::active();
  if (scheduler == nullptr) return real_now();
  return std::chrono::steady_clock::time_point(std::chrono::nanoseconds(scheduler->now_ns()));
}

}  // namespace multiraft::backup_sim
