#include "env/posix/posix_listener.h"

#include <algorithm>
#include <array>
#include <cerrno>

#include "base/assert.h"
#include "base/coverage.h"
#include "env/posix/bound_socket.h"
#include "env/posix/forks.h"
#include "env/posix/posix_clock.h"
#include "env/posix/posix_stream.h"
#include "env/posix/socket_address.h"

namespace multiraft::env {
namespace {

/// How many connections are accepted before other sockets are handled.
constexpr int kAcceptsPerRound = 64;
/// How long to wait for a free file descriptor.
constexpr int64_t kPauseNs = 50 * kMillisecond;

/// accept(2) also returns errors of the new connection itself.
bool is_about_one_connection(int error) {
  constexpr std::array kErrors{EINTR,     ECONNABORTED, EPROTO, ENOPROTOOPT, ENETDOWN, ENETUNREACH,
                               EHOSTDOWN, EHOSTUNREACH, ENONET, EOPNOTSUPP,  EPERM};
  return std::ranges::find(kErrors, error) != kErrors.end();
}

class ListenerState final : public ExecutorResident,
                            public std::enable_shared_from_this<ListenerState> {
 public:
  ListenerState(std::shared_ptr<ExecutorCore> core,
                Callback<void(std::unique_ptr<Stream>)> on_accept)
      : core_(std::move(core)), on_accept_(std::move(on_accept)) {}

  void start(UniqueFd fd) {
    if (closed_) return;
    socket_ = std::make_unique<ReactorDescriptor>(core_->reactor());
    core_->attach(*this);
    // epoll only refuses if memory or watches are exhausted right at the start. Without this socket
    // the node could not be reached, so it is better to end.
    const int error = socket_->assign(std::move(fd));
    MR_ASSERT_MSG(error == 0, "epoll refuses the listening socket");
    wait();
  }

  void close() {
    if (closed_) return;
    MR_ASSERT_MSG(core_->in_executor() || core_->ended(), "a listener belongs to its executor");
    core_->detach(*this);
    executor_ended();
  }

  void executor_ended() override {
    const std::shared_ptr<ListenerState> self = shared_from_this();
    closed_ = true;
    if (socket_) socket_->close();
    if (core_->in_executor()) core_->cancel(pause_);
    // A running callback cannot be destroyed; accept_some() does that afterwards.
    if (!accepting_) on_accept_ = nullptr;
  }

 private:
  void wait() {
    socket_->async_wait_readable([self = shared_from_this()](int error) {
      if (!self->closed_) self->accept_some(error);
    });
  }

  void accept_some(int error) {
    accepting_ = true;
    for (int i = 0; i < kAcceptsPerRound && error == 0 && !closed_; ++i) error = accept_one();
    accepting_ = false;
    if (closed_) {
      on_accept_ = nullptr;
    } else if (error == 0 || error == EAGAIN) {
      wait();
    } else {
      // EMFILE, ENFILE, ENOBUFS, ENOMEM: connections wait in the kernel until there are resources.
      MR_COVERAGE("listener pauses");
      pause_ = core_->run_at(monotonic_now() + kPauseNs,
                             [self = shared_from_this()] { self->accept_some(0); });
    }
  }

  /// Returns 0 if there may be another connection.
  int accept_one() {
    SocketAddress remote;
    UniqueFd fd = open_unshared([&] {
      return ::accept4(socket_->fd(), remote.raw(), &remote.length, SOCK_NONBLOCK | SOCK_CLOEXEC);
    });
    if (!fd) return is_about_one_connection(errno) ? 0 : errno;
    Result<std::unique_ptr<Stream>> stream = adopt_stream(core_, std::move(fd), remote);
    if (stream) on_accept_(std::move(*stream));
    return 0;
  }

  const std::shared_ptr<ExecutorCore> core_;
  Callback<void(std::unique_ptr<Stream>)> on_accept_;
  std::unique_ptr<ReactorDescriptor> socket_;
  TimerId pause_ = 0;
  bool closed_ = false;
  bool accepting_ = false;
};

class PosixListener final : public Listener {
 public:
  PosixListener(std::vector<std::shared_ptr<ListenerState>> sockets, uint16_t port)
      : sockets_(std::move(sockets)), port_(port) {}
  ~PosixListener() override { close(); }

  uint16_t port() const override { return port_; }
  void close() override {
    // A copy: the last socket destroys the callback, which may own this listener.
    for (const auto& socket : std::vector(sockets_)) socket->close();
  }

 private:
  const std::vector<std::shared_ptr<ListenerState>> sockets_;
  const uint16_t port_;
};

}  // namespace

Result<std::unique_ptr<Listener>> open_listener(const std::shared_ptr<ExecutorCore>& core,
                                                const Address& address,
                                                Callback<void(std::unique_ptr<Stream>)> on_accept) {
  Result<std::vector<UniqueFd>> fds = bind_sockets(address, SocketKind::kListener);
  if (!fds) return fds.status();
  const uint16_t port = SocketAddress::local_of(fds->front().get()).port();
  const auto accept = std::make_shared<decltype(on_accept)>(std::move(on_accept));
  std::vector<std::shared_ptr<ListenerState>> sockets;
  for (UniqueFd& fd : *fds) {
    sockets.push_back(std::make_shared<ListenerState>(
        core, [accept](std::unique_ptr<Stream> stream) { (*accept)(std::move(stream)); }));
    core->post(
        [state = sockets.back(), fd = std::move(fd)]() mutable { state->start(std::move(fd)); });
  }
  return std::unique_ptr<Listener>(std::make_unique<PosixListener>(std::move(sockets), port));
}

}  // namespace multiraft::env
