#pragma once
// The file descriptors of one executor, and their completions. Errors are errno values; 0 means
// none.

#include <absl/container/flat_hash_map.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <vector>

#include "base/task.h"
#include "env/clock.h"
#include "env/posix/poller.h"
#include "env/posix/unique_fd.h"

namespace multiraft::env {

class ReactorDescriptor;

/// Ready descriptors wait in three lanes, which get equal time. So a heartbeat does not wait for
/// thousands of clients, and a small request does not wait for hundreds of uploads.
///
/// It belongs to its executor, and only the thread of its poller may poll.
class Reactor {
 public:
  /// `index` is its number in every poller that it may move to.
  Reactor(Poller& poller, size_t index) : poller_(&poller), index_(index) {}
  Reactor(const Reactor&) = delete;
  Reactor& operator=(const Reactor&) = delete;

  /// Runs one ready completion without waiting. False if there is none. Events of the last few
  /// microseconds may be left for a later call. It advances `now`.
  bool poll_one(MonotonicTime& now);
  /// Runs a limited number of completions of prioritized descriptors, whatever time they have used.
  void poll_prioritized();
  bool has_completions() const { return !cancelled_.empty() || next_lane() != kLaneCount; }
  void move_to(Poller& poller);

 private:
  friend class ReactorDescriptor;
  enum Lane : uint8_t { kPrioritized, kOrdinary, kUploads, kLaneCount };

  bool run_one(MonotonicTime& now);
  /// The lane with ready descriptors that has used the least time, or kLaneCount.
  size_t next_lane() const;
  /// Returns true if the kernel may have more.
  bool fetch_events();
  void take_events();
  bool run_first_of(size_t lane);
  void enqueue(ReactorDescriptor& descriptor);
  void forget(const ReactorDescriptor& descriptor);

  Poller* poller_;
  const size_t index_;
  absl::flat_hash_map<uint64_t, ReactorDescriptor*> descriptors_;
  uint64_t next_descriptor_ = 0;
  std::array<std::deque<ReactorDescriptor*>, kLaneCount> ready_;
  /// How much more time each lane has used than the one that was served last.
  std::array<int64_t, kLaneCount> lead_ns_{};
  std::vector<Task> cancelled_;  ///< To run with ECANCELED.
};

/// A descriptor in a Reactor: a non-blocking TCP socket, also a listening one, or anything else
/// that can be polled. Used on the reactor's thread only, and destroyed before the reactor.
/// Handlers are called only by the poll methods. After close() pending handlers still run
/// once, with ECANCELED, unless the reactor is destroyed first.
class ReactorDescriptor {
 public:
  explicit ReactorDescriptor(Reactor& reactor) : reactor_(reactor) {}
  ~ReactorDescriptor() { close(); }
  ReactorDescriptor(const ReactorDescriptor&) = delete;
  ReactorDescriptor& operator=(const ReactorDescriptor&) = delete;

  /// Takes over `fd`. Returns an errno if the kernel refuses to watch it; it is closed
  /// then.
  [[nodiscard]] int assign(UniqueFd fd);
  int fd() const { return fd_.get(); }
  void prioritize() { lane_ = Reactor::kPrioritized; }
  bool is_prioritized() const { return lane_ == Reactor::kPrioritized; }

  using ReadHandler =
      Callback<void(int error, size_t n)>;  ///< No error and 0 bytes: end of stream.
  using WaitHandler = Callback<void(int error)>;
  /// For stream sockets; do not use it together with a wait for reading.
  void async_read(std::span<char> buffer, ReadHandler handler);
  /// Also completes if the descriptor is already readable or writable.
  void async_wait_readable(WaitHandler handler);
  void async_wait_writable(WaitHandler handler);
  /// Like async_wait_writable(), for a descriptor that has just accepted a whole write.
  void async_continue_writing(WaitHandler handler);

  void close();
  /// Releases the descriptor. No operation may be pending.
  UniqueFd release();

 private:
  friend class Reactor;
  void on_events(uint32_t events);
  bool can_complete() const;
  bool complete_one();
  bool complete_read();
  int watch(int operation);

  Reactor& reactor_;
  UniqueFd fd_;
  uint64_t number_ = 0;  ///< See Poller::Event.
  ReadHandler read_;
  std::span<char> buffer_;
  WaitHandler wait_readable_;
  WaitHandler wait_writable_;
  Reactor::Lane lane_ = Reactor::kOrdinary;
  bool enqueued_ = false;
  bool wants_writable_ = false;  ///< Somebody has waited for it.
  bool readable_ = false;        ///< According to epoll, since the last wait.
  bool writable_ = false;
  bool has_bytes_ = false;  ///< It is worth trying to read.
  bool is_turn_of_read_ = false;
  bool hung_up_ = false;  ///< No more events will come for remaining data.
};

}  // namespace multiraft::env
