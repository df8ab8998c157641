#include "env/posix/posix_stream.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/uio.h>

#include <algorithm>
#include <cerrno>

#include "base/assert.h"
#include "env/posix/errno_text.h"
#include "env/posix/posix_executor.h"

namespace multiraft::env {
namespace {

/// The kernel's limit (IOV_MAX).
constexpr size_t kPartsPerCall = 1024;

/// A write of this size is probably a piece of a longer one, as TLS makes them.
constexpr size_t kPieceBytesMin = 32'768;

/// The socket and its pending callbacks. Lives longer than its PosixStream if an operation is still
/// pending, and then knows that nobody waits for it.
class StreamState final : public ExecutorResident,
                          public std::enable_shared_from_this<StreamState> {
 public:
  StreamState(std::shared_ptr<ExecutorCore> core, const SocketAddress& remote)
      : core_(std::move(core)), socket_(core_->reactor()), remote_(remote) {}

  int open(UniqueFd fd) {
    const int on = 1;
    // Callers already write in batches, and Nagle's algorithm would only delay the last one.
    ::setsockopt(fd.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    // Detects a machine that lost its power and will never send anything again.
    const int idle_s = 30, interval_s = 10, tries = 3;
    ::setsockopt(fd.get(), SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    ::setsockopt(fd.get(), IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    ::setsockopt(fd.get(), IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
    ::setsockopt(fd.get(), IPPROTO_TCP, TCP_KEEPCNT, &tries, sizeof tries);
    // Limit what waits in the kernel, because urgent data cannot overtake it.
    const int unsent_bytes_max = 1 << 20;
    ::setsockopt(fd.get(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes_max,
                 sizeof unsent_bytes_max);
    if (const int error = socket_.assign(std::move(fd))) return error;
    core_->attach(*this);
    closed_ = false;
    return 0;
  }

  void read_some(std::span<char> buffer, Callback<void(Result<size_t>)> done) {
    MR_ASSERT(!buffer.empty() && !read_done_);
    check_thread();
    if (closed_) return;
    read_done_ = std::move(done);
    socket_.async_read(buffer, [self = shared_from_this()](int error, size_t n) {
      self->read_completed(error, n);
    });
  }

  void write(std::span<const std::string_view> parts, Callback<void(Status)> done) {
    MR_ASSERT(!write_done_);
    check_thread();
    if (closed_) return;
    write_done_ = std::move(done);
    unsent_.clear();
    first_unsent_ = 0;
    size_t bytes = 0;
    for (const std::string_view part : parts) {
      bytes += part.size();
      if (!part.empty()) unsent_.push_back({const_cast<char*>(part.data()), part.size()});
    }
    const int error = send();
    if (error == EAGAIN) return wait_to_send();
    // A heartbeat may wait behind further pieces, which must not take a round of the loop each.
    if (socket_.is_prioritized() && bytes >= kPieceBytesMin) {
      return socket_.async_continue_writing(
          [self = shared_from_this(), error](int) { self->write_completed(error); });
    }
    // Usually everything is sent at once. The callback then needs no system call, only the queue.
    core_->complete([self = shared_from_this(), error] { self->write_completed(error); });
  }

  void shutdown_write() {
    check_thread();
    if (closed_) return;
    if (write_done_) {
      shutdown_after_write_ = true;
    } else {
      ::shutdown(socket_.fd(), SHUT_WR);
    }
  }

  void prioritize() {
    check_thread();
    if (closed_) return;
    socket_.prioritize();
    core_->prioritize();
  }

  void close() {
    if (closed_) return;
    check_thread();
    core_->detach(*this);
    executor_ended();
  }

  void executor_ended() override {
    // A callback may own the stream, and with it the last reference to this object.
    const std::shared_ptr<StreamState> self = shared_from_this();
    closed_ = true;
    socket_.close();
    const auto dropped_read = std::exchange(read_done_, nullptr);
    const auto dropped_write = std::exchange(write_done_, nullptr);
  }

  void move_to(Executor& other, Callback<void(std::unique_ptr<Stream>)> ready) {
    check_thread();
    MR_ASSERT_MSG(!read_done_ && !write_done_, "a stream moves only when it is quiet");
    auto* target = dynamic_cast<PosixExecutor*>(&other);
    MR_ASSERT_MSG(target != nullptr, "streams need an executor with a poller");
    if (closed_) return;
    UniqueFd fd = socket_.release();
    core_->detach(*this);
    closed_ = true;
    target->post([fd = std::move(fd), remote = remote_, core = target->core(),
                  ready = std::move(ready)]() mutable {
      Result<std::unique_ptr<Stream>> stream = adopt_stream(core, std::move(fd), remote);
      // If epoll accepts no more sockets, the connection is dropped, and the other side sees that
      // it was closed.
      if (stream) ready(std::move(*stream));
    });
  }

  std::string local_address() const {
    if (closed_) return "(closed)";
    return SocketAddress::local_of(socket_.fd()).to_string();
  }
  std::string remote_address() const { return remote_.to_string(); }

 private:
  void check_thread() const {
    MR_ASSERT_MSG(core_->in_executor() || core_->ended(), "a stream belongs to its executor");
  }

  void read_completed(int error, size_t n) {
    if (!read_done_) return;  // Closed meanwhile.
    auto done = std::exchange(read_done_, nullptr);
    if (error == 0) {
      done(n);
    } else {
      done(SystemError{error, "read from " + remote_address()}.status());
    }
  }

  void write_completed(int error) {
    if (!write_done_) return;
    auto done = std::exchange(write_done_, nullptr);
    if (std::exchange(shutdown_after_write_, false)) ::shutdown(socket_.fd(), SHUT_WR);
    if (error == 0) {
      done(Status::ok());
    } else {
      done(SystemError{error, "write to " + remote_address()}.status());
    }
  }

  void wait_to_send() {
    socket_.async_wait_writable([self = shared_from_this()](int error) {
      if (!self->write_done_) return;
      if (error == 0) error = self->send();
      if (error == EAGAIN) return self->wait_to_send();
      self->write_completed(error);
    });
  }

  /// Sends as much as possible. Returns 0 if all is sent, EAGAIN if something is left.
  int send() {
    while (first_unsent_ < unsent_.size()) {
      msghdr message{};
      message.msg_iov = unsent_.data() + first_unsent_;
      message.msg_iovlen = std::min(unsent_.size() - first_unsent_, kPartsPerCall);
      // Get EPIPE instead of SIGPIPE.
      constexpr int kFlags = MSG_NOSIGNAL | MSG_DONTWAIT;
      // TLS always writes a single part, for which the kernel then need not copy in a list.
      const iovec& first = *message.msg_iov;
      const ssize_t n = message.msg_iovlen == 1
                            ? ::send(socket_.fd(), first.iov_base, first.iov_len, kFlags)
                            : ::sendmsg(socket_.fd(), &message, kFlags);
      if (n < 0) {
        if (errno == EINTR) continue;
        return errno == EWOULDBLOCK ? EAGAIN : errno;
      }
      // A partial write means that the buffer is full: trying again would waste a system call.
      const size_t end = first_unsent_ + message.msg_iovlen;
      advance(static_cast<size_t>(n));
      if (first_unsent_ < end) return EAGAIN;
    }
    return 0;
  }

  void advance(size_t sent) {
    while (sent > 0) {
      iovec& part = unsent_[first_unsent_];
      if (sent < part.iov_len) {
        part.iov_base = static_cast<char*>(part.iov_base) + sent;
        part.iov_len -= sent;
        return;
      }
      sent -= part.iov_len;
      ++first_unsent_;
    }
  }

  const std::shared_ptr<ExecutorCore> core_;
  ReactorDescriptor socket_;
  const SocketAddress remote_;
  bool closed_ = true;
  bool shutdown_after_write_ = false;
  Callback<void(Result<size_t>)> read_done_;
  Callback<void(Status)> write_done_;
  std::vector<iovec> unsent_;
  size_t first_unsent_ = 0;
};

class PosixStream final : public Stream {
 public:
  explicit PosixStream(std::shared_ptr<StreamState> state) : state_(std::move(state)) {}
  ~PosixStream() override { close(); }

  void read_some(std::span<char> buffer, Callback<void(Result<size_t>)> done) override {
    state_->read_some(buffer, std::move(done));
  }
  void write(std::span<const std::string_view> parts, Callback<void(Status)> done) override {
    state_->write(parts, std::move(done));
  }
  void shutdown_write() override { state_->shutdown_write(); }
  void prioritize() override { state_->prioritize(); }
  void close() override { state_->close(); }
  std::string local_address() const override { return state_->local_address(); }
  std::string remote_address() const override { return state_->remote_address(); }
  void move_to(Executor& other, Callback<void(std::unique_ptr<Stream>)> ready) override {
    state_->move_to(other, std::move(ready));
  }

 private:
  const std::shared_ptr<StreamState> state_;
};

}  // namespace

Result<std::unique_ptr<Stream>> adopt_stream(const std::shared_ptr<ExecutorCore>& core, UniqueFd fd,
                                             const SocketAddress& remote) {
  auto state = std::make_shared<StreamState>(core, remote);
  if (const int error = state->open(std::move(fd))) {
    return SystemError{error, "watch the connection with " + remote.to_string()}.status();
  }
  return std::unique_ptr<Stream>(std::make_unique<PosixStream>(std::move(state)));
}

}  // namespace multiraft::env
