#include "env/posix/poller.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>

#include "base/assert.h"
#include "env/posix/posix_clock.h"

namespace multiraft::env {
namespace {

constexpr size_t kEventsPerCall = 256;
/// The key of an event has the reactor in its low bits, and the descriptor above them.
constexpr int kReactorBits = 8;
constexpr uint64_t kWakeKey = UINT64_MAX;

/// Rounded up, so that no deadline is early.
int milliseconds_until(MonotonicTime deadline) {
  const int64_t ns = deadline - monotonic_now();
  if (ns <= 0) return 0;
  return static_cast<int>(std::min<int64_t>((ns - 1) / kMillisecond + 1, INT_MAX));
}

}  // namespace

Poller::Poller(size_t reactors)
    : epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      wake_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      events_(reactors) {
  MR_ASSERT(reactors <= size_t{1} << kReactorBits);
  MR_ASSERT_MSG(epoll_ && wake_, "no descriptors for an event loop");
  epoll_event event{};
  event.events = EPOLLIN | EPOLLET;  // Edge-triggered: nobody has to read the number.
  event.data.u64 = kWakeKey;
  MR_ASSERT(::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, wake_.get(), &event) == 0);
}

int Poller::watch(int operation, int fd, size_t reactor, Event wanted) {
  epoll_event event{};
  event.events = wanted.flags;
  event.data.u64 = wanted.descriptor << kReactorBits | reactor;
  return ::epoll_ctl(epoll_.get(), operation, fd, &event) == 0 ? 0 : errno;
}

void Poller::forget(int fd) { (void)::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, fd, nullptr); }

void Poller::wake() {
  const uint64_t one = 1;
  // Only fails after 2^64 unread wake-ups.
  (void)!::write(wake_.get(), &one, sizeof one);
}

void Poller::wait(MonotonicTime deadline) {
  // Without a timeout the kernel need not set a timer.
  fetch(deadline.ns == INT64_MAX ? -1 : milliseconds_until(deadline));
}

bool Poller::fetch(int timeout_ms) {
  std::array<epoll_event, kEventsPerCall> events;
  const int count = ::epoll_wait(epoll_.get(), events.data(), events.size(), timeout_ms);
  if (count >= 0) fetched_at_ = monotonic_now();
  for (int i = 0; i < count; ++i) {
    const epoll_event& event = events[static_cast<size_t>(i)];
    const uint64_t key = event.data.u64;
    if (key == kWakeKey) continue;
    const size_t reactor = key & ((1U << kReactorBits) - 1);
    if (events_[reactor].empty()) touched_.push_back(reactor);
    events_[reactor].push_back({key >> kReactorBits, event.events});
  }
  return count == static_cast<int>(kEventsPerCall);
}

}  // namespace multiraft::env
