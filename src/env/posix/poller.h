#pragma once
// The epoll set of one thread. It sorts the events by the reactors that the thread serves.

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "env/clock.h"
#include "env/posix/unique_fd.h"

namespace multiraft::env {

/// All methods except watch(), forget() and wake() must be called on the same thread.
class Poller {
 public:
  /// A single request takes several rounds of the event loop within microseconds. Asking the kernel
  /// in each of them would nearly always find nothing.
  static constexpr int64_t kIntervalNs = 50'000;

  /// An event names its descriptor by a number that is never used again. The descriptor may have
  /// been closed, or have moved to another thread, before the event is delivered.
  struct Event {
    uint64_t descriptor = 0;
    uint32_t flags = 0;
  };

  explicit Poller(size_t reactors);

  /// `operation` is EPOLL_CTL_ADD or EPOLL_CTL_MOD. Returns an errno, or 0.
  int watch(int operation, int fd, size_t reactor, Event wanted);
  void forget(int fd);
  /// Makes the current or the next wait() return.
  void wake();

  /// Fetches events without waiting. Returns true if the kernel may have more.
  bool fetch() { return fetch(0); }
  /// Returns with events, after wake(), at `deadline`, or without a reason. Deadlines have a
  /// precision of a millisecond and are never early.
  void wait(MonotonicTime deadline);
  MonotonicTime fetched_at() const { return fetched_at_; }

  /// The caller clears it.
  std::vector<Event>& events_of(size_t reactor) { return events_[reactor]; }
  /// The reactors whose list of events has begun to fill. The caller clears it.
  std::vector<size_t>& touched() { return touched_; }

 private:
  bool fetch(int timeout_ms);

  UniqueFd epoll_;
  UniqueFd wake_;
  MonotonicTime fetched_at_;
  std::vector<std::vector<Event>> events_;
  std::vector<size_t> touched_;
};

}  // namespace multiraft::env
