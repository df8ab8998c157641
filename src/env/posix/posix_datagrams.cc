#include "env/posix/posix_datagrams.h"

#include <fcntl.h>
#include <netinet/in.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>
#include <vector>

#include "base/assert.h"
#include "env/posix/bound_socket.h"
#include "env/posix/forks.h"
#include "env/posix/posix_clock.h"
#include "env/posix/socket_address.h"

namespace multiraft::env {
namespace {

/// How many datagrams are received before other sockets are handled.
constexpr int kReceivesPerRound = 64;
/// The largest datagram that UDP allows. The receiver decides about sizes.
constexpr size_t kDatagramBytesMax = 65'535;
/// How long the address of a name is used before the name is looked up again.
constexpr int64_t kNameKeptNs = 30 * kSecond;
/// Above this number, all names are looked up again.
constexpr size_t kNamesMax = 4'096;

/// A socket for both IP versions needs IPv4 addresses in their IPv6 form.
SocketAddress for_family(const SocketAddress& address, int family) {
  if (family != AF_INET6 || address.family() != AF_INET) return address;
  const auto& from = reinterpret_cast<const sockaddr_in&>(address.storage);
  SocketAddress mapped;
  auto& to = reinterpret_cast<sockaddr_in6&>(mapped.storage);
  to.sin6_family = AF_INET6;
  to.sin6_port = from.sin_port;
  to.sin6_addr.s6_addr[10] = 0xff;
  to.sin6_addr.s6_addr[11] = 0xff;
  std::memcpy(to.sin6_addr.s6_addr + 12, &from.sin_addr, sizeof from.sin_addr);
  mapped.length = sizeof(sockaddr_in6);
  return mapped;
}

class DatagramState final : public ExecutorResident,
                            public std::enable_shared_from_this<DatagramState> {
 public:
  DatagramState(std::shared_ptr<ExecutorCore> core, Resolver& resolver, std::vector<UniqueFd> fds,
                OnDatagram on_datagram)
      : core_(std::move(core)),
        resolver_(resolver),
        on_datagram_(std::move(on_datagram)),
        buffer_(kDatagramBytesMax) {
    for (UniqueFd& fd : fds) {
      const int family = SocketAddress::local_of(fd.get()).family();
      sockets_.push_back({std::move(fd), family, nullptr});
    }
  }

  void start() {
    if (closed_) return;
    core_->attach(*this);
    for (Socket& socket : sockets_) {
      // The original descriptor is used for sending; a duplicate of the same socket is watched.
      UniqueFd watched =
          open_unshared([&] { return ::fcntl(socket.fd.get(), F_DUPFD_CLOEXEC, 0); });
      socket.signal = std::make_unique<ReactorDescriptor>(core_->reactor());
      // Fails only without descriptors or memory right at the start; the node works without it.
      if (watched && socket.signal->assign(std::move(watched)) == 0) wait(socket);
    }
  }

  void send(const Address& to, std::string_view bytes) {
    if (closed_) return;
    const std::string host = to.host.empty() ? "127.0.0.1" : to.host;
    if (const auto numeric = SocketAddress::numeric(host, to.port)) return send_to(*numeric, bytes);
    const auto known = names_.find(to.to_string());
    const MonotonicTime now = monotonic_now();
    if (known != names_.end() && now - known->second.found_at < kNameKeptNs) {
      return send_to(known->second.address, bytes);
    }
    resolver_.find(to, [self = shared_from_this(), to,
                        kept = std::string(bytes)](const Resolver::Answer& found) {
      if (!found) return;
      self->core_->post([self, to, kept, addresses = *found] {
        if (self->closed_) return;
        const SocketAddress& address = self->reachable_of(addresses);
        if (self->names_.size() >= kNamesMax) self->names_.clear();
        self->names_[to.to_string()] = {address, monotonic_now()};
        self->send_to(address, kept);
      });
    });
  }

  void close() {
    if (closed_) return;
    MR_ASSERT_MSG(core_->in_executor() || core_->ended(), "a socket belongs to its executor");
    core_->detach(*this);
    executor_ended();
  }

  void executor_ended() override {
    const std::shared_ptr<DatagramState> self = shared_from_this();
    closed_ = true;
    for (Socket& socket : sockets_) {
      if (socket.signal) socket.signal->close();
      socket.fd = UniqueFd();
    }
    // A running callback cannot be destroyed; receive_some() does that afterwards.
    if (!receiving_) on_datagram_ = nullptr;
  }

 private:
  struct Name {
    SocketAddress address;
    MonotonicTime found_at;
  };

  /// There is one for each address of the host.
  struct Socket {
    UniqueFd fd;
    int family = 0;
    std::unique_ptr<ReactorDescriptor> signal;
  };

  void wait(Socket& socket) {
    socket.signal->async_wait_readable([self = shared_from_this(), &socket](int error) {
      if (!self->closed_ && error == 0) self->receive_some(socket);
    });
  }

  /// The socket of the address's family, if there is one.
  const Socket& socket_for(const SocketAddress& address) const {
    const auto found = std::ranges::find(sockets_, address.family(), &Socket::family);
    return found != sockets_.end() ? *found : sockets_.front();
  }

  const SocketAddress& reachable_of(const std::vector<SocketAddress>& addresses) const {
    for (const SocketAddress& address : addresses) {
      const int family = socket_for(address).family;
      if (family == address.family() || family == AF_INET6) return address;
    }
    return addresses.front();
  }

  void send_to(const SocketAddress& address, std::string_view bytes) {
    const Socket& socket = socket_for(address);
    const SocketAddress to = for_family(address, socket.family);
    // Errors like a full buffer or a network that is down count as a lost datagram.
    (void)::sendto(socket.fd.get(), bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL,
                   to.raw(), to.length);
  }

  void receive_some(Socket& socket) {
    receiving_ = true;
    for (int i = 0; i < kReceivesPerRound && !closed_; ++i) {
      SocketAddress from;
      const ssize_t n = ::recvfrom(socket.fd.get(), buffer_.data(), buffer_.size(), MSG_DONTWAIT,
                                   from.raw(), &from.length);
      if (n < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) break;
      // Other errors are about datagrams sent earlier: nobody listens there.
      if (n < 0) continue;
      on_datagram_(from.to_address(), {buffer_.data(), static_cast<size_t>(n)});
    }
    receiving_ = false;
    if (closed_) {
      on_datagram_ = nullptr;
    } else {
      wait(socket);
    }
  }

  const std::shared_ptr<ExecutorCore> core_;
  Resolver& resolver_;
  std::vector<Socket> sockets_;  ///< Not empty. Elements never move.
  OnDatagram on_datagram_;
  std::vector<char> buffer_;
  std::map<std::string, Name> names_;
  bool closed_ = false;
  bool receiving_ = false;
};

class PosixDatagrams final : public DatagramSocket {
 public:
  PosixDatagrams(std::shared_ptr<DatagramState> state, uint16_t port)
      : state_(std::move(state)), port_(port) {}
  ~PosixDatagrams() override { close(); }

  uint16_t port() const override { return port_; }
  void send(const Address& to, std::string_view bytes) override { state_->send(to, bytes); }
  void close() override { state_->close(); }

 private:
  const std::shared_ptr<DatagramState> state_;
  const uint16_t port_;
};

}  // namespace

Result<std::unique_ptr<DatagramSocket>> open_datagrams(const std::shared_ptr<ExecutorCore>& core,
                                                       Resolver& resolver, const Address& address,
                                                       OnDatagram on_datagram) {
  Result<std::vector<UniqueFd>> fds = bind_sockets(address, SocketKind::kDatagrams);
  if (!fds) return fds.status();
  const SocketAddress local = SocketAddress::local_of(fds->front().get());
  auto state =
      std::make_shared<DatagramState>(core, resolver, std::move(*fds), std::move(on_datagram));
  core->post([state] { state->start(); });
  return std::unique_ptr<DatagramSocket>(
      std::make_unique<PosixDatagrams>(std::move(state), local.port()));
}

}  // namespace multiraft::env
