#include "env/posix/reactor.h"

#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/assert.h"
#include "env/posix/posix_clock.h"

namespace multiraft::env {
namespace {

/// New events may belong to another lane, so they are also fetched while descriptors are ready.
constexpr int64_t kBusyPollIntervalNs = 500'000;
/// A descriptor whose last read has returned this much waits among the uploads.
constexpr ssize_t kUploadBytesMin = 16'384;
/// A handler may look slow because its thread was preempted, so a lane waits at most this long.
constexpr int64_t kLeadNsMax = 20 * kMillisecond;

}  // namespace

bool Reactor::poll_one(MonotonicTime& now) {
  take_events();
  const int64_t age_ns = now - poller_->fetched_at();
  if (age_ns < kBusyPollIntervalNs && run_one(now)) return true;
  if (age_ns < Poller::kIntervalNs) return false;
  fetch_events();
  return run_one(now);
}

void Reactor::poll_prioritized() {
  constexpr int kFetchesMax = 64;
  constexpr size_t kFurtherCompletions = 32;
  for (int fetches = 0; fetches < kFetchesMax && fetch_events();) ++fetches;
  const std::deque<ReactorDescriptor*>& lane = ready_[kPrioritized];
  for (size_t left = lane.size() + kFurtherCompletions; left > 0 && !lane.empty(); --left) {
    run_first_of(kPrioritized);
  }
}

bool Reactor::run_first_of(size_t lane) {
  ReactorDescriptor* const next = ready_[lane].front();
  ready_[lane].pop_front();
  next->enqueued_ = false;
  return next->complete_one();
}

void Reactor::move_to(Poller& poller) {
  Poller& former = *std::exchange(poller_, &poller);
  for (const auto& [number, descriptor] : descriptors_) {
    former.forget(descriptor->fd());
    MR_ASSERT_MSG(descriptor->watch(EPOLL_CTL_ADD) == 0, "the kernel has no memory for epoll");
  }
}

size_t Reactor::next_lane() const {
  size_t best = kLaneCount;
  for (size_t lane = 0; lane < kLaneCount; ++lane) {
    if (ready_[lane].empty()) continue;
    if (best == kLaneCount || lead_ns_[lane] < lead_ns_[best]) best = lane;
  }
  return best;
}

bool Reactor::run_one(MonotonicTime& now) {
  if (!cancelled_.empty()) {
    Task task = std::move(cancelled_.back());
    cancelled_.pop_back();
    task();
    now = monotonic_now();
    return true;
  }
  for (size_t lane = next_lane(); lane != kLaneCount; lane = next_lane()) {
    if (!run_first_of(lane)) continue;
    const MonotonicTime began = std::exchange(now, monotonic_now());
    const int64_t level_ns = lead_ns_[lane];
    for (int64_t& lead_ns : lead_ns_) lead_ns -= std::min(lead_ns, level_ns);
    lead_ns_[lane] = std::clamp<int64_t>(now - began, 1, kLeadNsMax);
    return true;
  }
  return false;
}

bool Reactor::fetch_events() {
  const bool has_more = poller_->fetch();
  take_events();
  return has_more;
}

void Reactor::take_events() {
  std::vector<Poller::Event>& events = poller_->events_of(index_);
  for (const Poller::Event& event : events) {
    const auto found = descriptors_.find(event.descriptor);
    if (found != descriptors_.end()) found->second->on_events(event.flags);
  }
  events.clear();
}

void Reactor::enqueue(ReactorDescriptor& descriptor) {
  if (std::exchange(descriptor.enqueued_, true)) return;
  ready_[descriptor.lane_].push_back(&descriptor);
}

void Reactor::forget(const ReactorDescriptor& descriptor) {
  for (auto& lane : ready_) std::erase(lane, &descriptor);
}

// -- Descriptors.

/// Events are edge-triggered: one comes for each change, and after this call one for the current
/// state.
int ReactorDescriptor::watch(int operation) {
  uint32_t flags = EPOLLIN | EPOLLRDHUP | EPOLLET;
  if (wants_writable_) flags |= EPOLLOUT;
  return reactor_.poller_->watch(operation, fd_.get(), reactor_.index_, {number_, flags});
}

int ReactorDescriptor::assign(UniqueFd fd) {
  MR_ASSERT(!fd_);
  fd_ = std::move(fd);
  number_ = reactor_.next_descriptor_++;
  const int error = watch(EPOLL_CTL_ADD);
  if (error == 0) {
    reactor_.descriptors_.emplace(number_, this);
  } else {
    fd_ = UniqueFd();
  }
  return error;
}

void ReactorDescriptor::async_read(std::span<char> buffer, ReadHandler handler) {
  MR_ASSERT(!read_ && !wait_readable_);
  buffer_ = buffer;
  read_ = std::move(handler);
  if (has_bytes_) reactor_.enqueue(*this);
}

void ReactorDescriptor::async_wait_readable(WaitHandler handler) {
  MR_ASSERT(!read_ && !wait_readable_);
  wait_readable_ = std::move(handler);
  readable_ = false;
  MR_ASSERT(watch(EPOLL_CTL_MOD) == 0);
}

void ReactorDescriptor::async_wait_writable(WaitHandler handler) {
  MR_ASSERT(!wait_writable_);
  wait_writable_ = std::move(handler);
  wants_writable_ = true;
  writable_ = false;
  MR_ASSERT(watch(EPOLL_CTL_MOD) == 0);
}

void ReactorDescriptor::async_continue_writing(WaitHandler handler) {
  MR_ASSERT(!wait_writable_);
  wait_writable_ = std::move(handler);
  writable_ = true;
  reactor_.enqueue(*this);
}

void ReactorDescriptor::on_events(uint32_t events) {
  constexpr uint32_t kOver = EPOLLHUP | EPOLLERR;
  if (events & (EPOLLIN | EPOLLRDHUP | kOver)) readable_ = has_bytes_ = true;
  if (events & (EPOLLOUT | kOver)) writable_ = true;
  if (events & (EPOLLRDHUP | kOver)) hung_up_ = true;
  if (can_complete()) reactor_.enqueue(*this);
}

bool ReactorDescriptor::can_complete() const {
  return (wait_writable_ && writable_) || (wait_readable_ && readable_) || (read_ && has_bytes_);
}

/// Runs one handler, which may destroy this object.
bool ReactorDescriptor::complete_one() {
  // Reads and writes take turns, or a long transfer would keep its acknowledgements unread.
  if (wait_writable_ && writable_ && read_ && has_bytes_) {
    is_turn_of_read_ = !is_turn_of_read_;
    if (is_turn_of_read_) {
      reactor_.enqueue(*this);
      if (complete_read()) return true;
    }
  }
  for (auto [handler, is_ready] :
       {std::pair(&wait_writable_, writable_), std::pair(&wait_readable_, readable_)}) {
    if (!*handler || !is_ready) continue;
    WaitHandler done = std::exchange(*handler, nullptr);
    if (can_complete()) reactor_.enqueue(*this);
    done(0);
    return true;
  }
  return read_ && has_bytes_ && complete_read();
}

bool ReactorDescriptor::complete_read() {
  ssize_t n = 0;
  do {
    n = ::recv(fd_.get(), buffer_.data(), buffer_.size(), MSG_DONTWAIT);
  } while (n < 0 && errno == EINTR);
  const int error = n < 0 ? errno : 0;
  if (error == EAGAIN || error == EWOULDBLOCK) {
    has_bytes_ = false;
    return false;
  }
  // Fewer bytes than requested: the socket is empty, and new data causes a new event. Trying again
  // would waste a system call. But the end of a stream causes no further event.
  if (n > 0 && static_cast<size_t>(n) < buffer_.size()) has_bytes_ = hung_up_;
  if (lane_ != Reactor::kPrioritized) {
    lane_ = n >= kUploadBytesMin ? Reactor::kUploads : Reactor::kOrdinary;
  }
  ReadHandler done = std::exchange(read_, nullptr);
  done(error, n < 0 ? 0 : static_cast<size_t>(n));
  return true;
}

void ReactorDescriptor::close() {
  if (!fd_) return;
  if (read_) {
    reactor_.cancelled_.push_back(
        [done = std::exchange(read_, nullptr)]() mutable { done(ECANCELED, 0); });
  }
  for (WaitHandler* handler : {&wait_readable_, &wait_writable_}) {
    if (!*handler) continue;
    reactor_.cancelled_.push_back(
        [done = std::exchange(*handler, nullptr)]() mutable { done(ECANCELED); });
  }
  const UniqueFd closed = release();
}

UniqueFd ReactorDescriptor::release() {
  MR_ASSERT(!read_ && !wait_readable_ && !wait_writable_);
  // Also before a close: a duplicate of the descriptor would otherwise keep it in the epoll set.
  reactor_.poller_->forget(fd_.get());
  reactor_.descriptors_.erase(number_);
  if (enqueued_) reactor_.forget(*this);
  enqueued_ = false;
  return std::move(fd_);
}

}  // namespace multiraft::env
