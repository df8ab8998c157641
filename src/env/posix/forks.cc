#include "env/posix/forks.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <vector>

#include "base/assert.h"
#include "base/mutex.h"
#include "env/posix/posix_clock.h"

namespace multiraft::env {
namespace {

/// On a busy machine, a new process may wait this long for a CPU.
constexpr int64_t kChildStartNs = 2 * kSecond;

struct Forks {
  /// Held during fork(), so that a child sees no descriptor that is missing from the set.
  Mutex mutex;
  std::vector<bool> is_unshared MR_GUARDED_BY(mutex);  ///< By descriptor.
  std::atomic<bool> are_watched{false};
  std::atomic<uint64_t> generation{0};
  std::atomic<int64_t> child_starts_by_ns{0};
};

Forks& forks() {
  static auto* const kForks = new Forks;
  return *kForks;
}

void before_fork() ABSL_NO_THREAD_SAFETY_ANALYSIS { forks().mutex.lock(); }

void after_fork_in_parent() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  forks().child_starts_by_ns = monotonic_now().ns + kChildStartNs;
  forks().mutex.unlock();
}

/// The numbers stay in use, because the child's copies of their owners may still close them.
void after_fork_in_child() ABSL_NO_THREAD_SAFETY_ANALYSIS {
  Forks& state = forks();
  const int error = errno;
  const UniqueFd placeholder = open_placeholder();
  for (size_t fd = 0; placeholder && fd < state.is_unshared.size(); ++fd) {
    if (state.is_unshared[fd]) ::dup3(placeholder.get(), static_cast<int>(fd), O_CLOEXEC);
  }
  state.is_unshared.clear();
  ++state.generation;
  state.mutex.unlock();
  errno = error;
}

void close_unshared(int fd) {
  Forks& state = forks();
  const MutexLock lock(state.mutex);
  const auto number = static_cast<size_t>(fd);
  if (number < state.is_unshared.size()) state.is_unshared[number] = false;
  ::close(fd);
}

}  // namespace

void watch_forks() {
  static const int kError =
      ::pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
  MR_ASSERT_MSG(kError == 0, "no memory for the handlers of fork()");
  forks().are_watched = true;
}

UniqueFd open_unshared(absl::FunctionRef<int()> open) {
  Forks& state = forks();
  if (!state.are_watched) return UniqueFd(open());
  const MutexLock lock(state.mutex);
  const int fd = open();
  if (fd < 0) return {};
  const auto number = static_cast<size_t>(fd);
  if (number >= state.is_unshared.size()) state.is_unshared.resize(number + 1);
  state.is_unshared[number] = true;
  return {fd, close_unshared};
}

UniqueFd open_placeholder() {
  return UniqueFd(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
}

bool has_just_forked() { return monotonic_now().ns < forks().child_starts_by_ns; }

uint64_t fork_generation() { return forks().generation.load(std::memory_order_relaxed); }

}  // namespace multiraft::env
