#pragma once
// std::mutex with the annotations by which clang proves (-Wthread-safety) that what a mutex guards
// is touched only while it is held.
//
//   Mutex mutex_;
//   int count_ MR_GUARDED_BY(mutex_) = 0;

#include <absl/base/thread_annotations.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <ctime>
#include <mutex>
#include <utility>

#define MR_GUARDED_BY(mutex) ABSL_GUARDED_BY(mutex)
#define MR_REQUIRES(mutex) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex)

namespace multiraft {

class ABSL_LOCKABLE Mutex {
 public:
  void lock() ABSL_EXCLUSIVE_LOCK_FUNCTION() { mutex_.lock(); }
  void unlock() ABSL_UNLOCK_FUNCTION() { mutex_.unlock(); }

 private:
  friend class Condition;
  std::mutex mutex_;
};

class ABSL_SCOPED_LOCKABLE MutexLock {
 public:
  explicit MutexLock(Mutex& mutex) ABSL_EXCLUSIVE_LOCK_FUNCTION(mutex) : mutex_(mutex) {
    mutex_.lock();
  }
  ~MutexLock() ABSL_UNLOCK_FUNCTION() { mutex_.unlock(); }
  MutexLock(const MutexLock&) = delete;
  MutexLock& operator=(const MutexLock&) = delete;

 private:
  Mutex& mutex_;
};

class Condition {
 public:
  /// Releases `mutex` while it waits. May return without a notification, so call it in a loop.
  void wait(Mutex& mutex) MR_REQUIRES(mutex) {
    std::unique_lock<std::mutex> lock(mutex.mutex_, std::adopt_lock);
    condition_.wait(lock);
    lock.release();
  }
  /// Waits until `done()` is true or `timeout` has passed, and returns the last result of `done()`.
  /// `done` runs with `mutex` held, which a lambda declares as `[&]() MR_REQUIRES(mutex) {...}`.
  /// The analysis cannot see that the two mutexes are the same, so it skips this body.
  template <class Predicate>
  bool wait_for(Mutex& mutex, std::chrono::nanoseconds timeout, Predicate done)
      MR_REQUIRES(mutex) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    const Deadline deadline = deadline_after(timeout);
    while (!done()) {
      if (!wait_until(mutex, deadline)) return done();
    }
    return true;
  }
  void notify_one() { condition_.notify_one(); }
  void notify_all() { condition_.notify_all(); }

 private:
  using Deadline = std::chrono::steady_clock::time_point;

  static Deadline deadline_after(std::chrono::nanoseconds timeout) {
    const Deadline now = std::chrono::steady_clock::now();
    return now + std::clamp(timeout, std::chrono::nanoseconds(0), Deadline::max() - now);
  }

  /// Returns false at the deadline. Some builds of libstdc++ would wait by the wall clock, so that
  /// setting it back would prolong the wait.
  bool wait_until(Mutex& mutex, Deadline deadline) {
    const std::chrono::nanoseconds time = deadline.time_since_epoch();
    const auto seconds = std::chrono::floor<std::chrono::seconds>(time);
    const timespec until{.tv_sec = seconds.count(), .tv_nsec = (time - seconds).count()};
    return pthread_cond_clockwait(condition_.native_handle(), mutex.mutex_.native_handle(),
                                  CLOCK_MONOTONIC, &until) == 0;
  }

  std::condition_variable condition_;
};

}  // namespace multiraft
