// A library for LD_PRELOAD that pauses threads at random around the calls through which they affect
// each other. A race window of microseconds grows to milliseconds, as it does on a loaded machine.
// scripts/shake compiles and uses it.
//
//   SHAKE_PERCENT       probability of a pause before or after a call (default 10)
//   SHAKE_PAUSE_MS_MAX  length of the longest pause (default 200)

#include <dlfcn.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <utility>

namespace {

constexpr uint64_t kMicrosPerSecond = 1'000'000;

uint64_t setting(const char* name, uint64_t fallback) {
  const char* text = std::getenv(name);
  return text != nullptr ? std::strtoull(text, nullptr, 10) : fallback;
}

// Both are zero until this library is initialized, so earlier calls are not delayed.
const uint64_t g_percent = setting("SHAKE_PERCENT", 10);
const uint64_t g_pause_us_max = setting("SHAKE_PAUSE_MS_MAX", 200) * 1000;

/// How often a thread has passed one call site during one second.
struct CallSite {
  time_t second;
  uint64_t visits;
};

thread_local std::array<CallSite, 251> t_sites;
thread_local uint64_t t_random;

/// SplitMix64, seeded from the clock: the scheduler makes a run unrepeatable in any case.
uint64_t random_below(uint64_t bound) {
  if (t_random == 0) {
    timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    t_random = static_cast<uint64_t>(now.tv_nsec);
  }
  uint64_t bits = t_random += 0x9e3779b97f4a7c15;
  bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ (bits >> 27)) * 0x94d049bb133111eb;
  return (bits ^ (bits >> 31)) % bound;
}

/// Most pauses only let another thread overtake. A few are long enough for timers to expire.
uint64_t random_pause_us() {
  const uint64_t kind = random_below(100);
  if (kind == 0) return g_pause_us_max - random_below(g_pause_us_max / 2 + 1);
  return std::min(g_pause_us_max, 100 + random_below(kind < 20 ? 20'000 : 2'000));
}

/// Half of the threads, drawn again every second, run at full speed. A race often needs one thread
/// to take many steps while another takes none.
bool thread_is_slow(time_t second) {
  thread_local time_t drawn_in;
  thread_local bool slow;
  if (std::exchange(drawn_in, second) != second) slow = random_below(2) == 0;
  return slow;
}

void maybe_pause(const void* caller) {
  const time_t second = time(nullptr);
  if (!thread_is_slow(second)) return;
  CallSite& site = t_sites[reinterpret_cast<uintptr_t>(caller) % t_sites.size()];
  if (site.second != second) site = {second, 0};
  // The busier a call site, the rarer its pauses. Otherwise loops would exceed every time limit.
  const uint64_t damping = 1 + site.visits++ / 16;
  if (random_below(100 * damping * damping) >= g_percent) return;

  const uint64_t pause_us = random_pause_us();
  const timespec pause{.tv_sec = static_cast<time_t>(pause_us / kMicrosPerSecond),
                       .tv_nsec = static_cast<long>(pause_us % kMicrosPerSecond * 1000)};
  const int saved_errno = errno;
  nanosleep(&pause, nullptr);
  errno = saved_errno;
}

}  // namespace

// Defines `name` as the C library's function with a possible pause on either side.
#define SHAKE(Result, name, parameters, arguments)                                       \
  extern "C" Result name parameters {                                                    \
    static const auto real = reinterpret_cast<decltype(&name)>(dlsym(RTLD_NEXT, #name)); \
    maybe_pause(__builtin_return_address(0));                                            \
    const Result result = real arguments;                                                \
    maybe_pause(__builtin_return_address(0));                                            \
    return result;                                                                       \
  }

// clang-format off
SHAKE(int, accept4, (int fd, sockaddr* from, socklen_t* size, int flags), (fd, from, size, flags))
SHAKE(int, connect, (int fd, const sockaddr* to, socklen_t size), (fd, to, size))
SHAKE(int, shutdown, (int fd, int how) noexcept, (fd, how))
SHAKE(int, close, (int fd), (fd))
SHAKE(int, fdatasync, (int fd), (fd))
SHAKE(ssize_t, read, (int fd, void* data, size_t size), (fd, data, size))
SHAKE(ssize_t, recv, (int fd, void* data, size_t size, int flags), (fd, data, size, flags))
SHAKE(ssize_t, write, (int fd, const void* data, size_t size), (fd, data, size))
SHAKE(ssize_t, writev, (int fd, const iovec* parts, int count), (fd, parts, count))
SHAKE(ssize_t, send, (int fd, const void* data, size_t size, int flags), (fd, data, size, flags))
SHAKE(ssize_t, sendmsg, (int fd, const msghdr* message, int flags), (fd, message, flags))
SHAKE(int, epoll_wait, (int fd, epoll_event* events, int count, int ms), (fd, events, count, ms))
SHAKE(int, pthread_cond_signal, (pthread_cond_t* condition) noexcept, (condition))
SHAKE(int, pthread_cond_broadcast, (pthread_cond_t* condition) noexcept, (condition))
SHAKE(int, pthread_mutex_lock, (pthread_mutex_t* mutex) noexcept, (mutex))
SHAKE(int, pthread_mutex_unlock, (pthread_mutex_t* mutex) noexcept, (mutex))
// clang-format on
