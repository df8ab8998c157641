#include "env/posix/bound_socket.h"

#include <netinet/in.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <thread>

#include "env/posix/errno_text.h"
#include "env/posix/forks.h"
#include "env/posix/socket_address.h"

namespace multiraft::env {
namespace {

std::string what(const Address& address, SocketKind kind) {
  return (kind == SocketKind::kListener ? "listen on " : "take datagrams on ") +
         address.to_string() + ": ";
}

Status bind_error(int error, const Address& address, SocketKind kind) {
  std::string text = what(address, kind) + errno_text(error);
  if (error == EACCES) return {StatusCode::kInvalidArgument, std::move(text)};
  // The address is in use or not on any interface, which may change. No error here is about a disk.
  return {StatusCode::kUnavailable, std::move(text)};
}

/// Either a socket or an errno.
struct Bound {
  UniqueFd fd;
  int error = 0;
};

Bound bind_to(const SocketAddress& address, SocketKind kind, bool dual_stack) {
  const bool listens = kind == SocketKind::kListener;
  const int type = listens ? SOCK_STREAM : SOCK_DGRAM;
  UniqueFd fd = open_unshared(
      [&] { return ::socket(address.family(), type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); });
  if (!fd) return {UniqueFd(), errno};
  const int on = 1;
  // Without this a restarted node waits a minute for its own old connections (TIME_WAIT). For
  // datagram sockets it would let two processes share a port, so it is not set.
  if (listens) ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (address.family() == AF_INET6) {
    const int only_v6 = dual_stack ? 0 : 1;
    ::setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &only_v6, sizeof only_v6);
  }
  // The attempts are limited, because a program that forks regularly has always just forked.
  constexpr int kAttemptsMax = 400;
  for (int attempt = 1; ::bind(fd.get(), address.raw(), address.length) != 0; ++attempt) {
    const int error = errno;
    // A new child may still have the socket of a node that has just stopped.
    if (error != EADDRINUSE || !has_just_forked() || attempt == kAttemptsMax)
      return {UniqueFd(), error};
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  if (listens && ::listen(fd.get(), SOMAXCONN) != 0) return {UniqueFd(), errno};
  return {std::move(fd), 0};
}

/// True if this machine lacks the address, or its whole family.
bool is_foreign(int error) { return error == EAFNOSUPPORT || error == EADDRNOTAVAIL; }

Bound bind_all_interfaces(uint16_t port, SocketKind kind) {
  Bound bound = bind_to(*SocketAddress::numeric("::", port), kind, true);
  if (!is_foreign(bound.error)) return bound;
  return bind_to(*SocketAddress::numeric("0.0.0.0", port), kind, false);
}

}  // namespace

Result<std::vector<UniqueFd>> bind_sockets(const Address& address, SocketKind kind) {
  std::vector<UniqueFd> sockets;
  if (address.host.empty()) {
    Bound bound = bind_all_interfaces(address.port, kind);
    if (bound.error != 0) return bind_error(bound.error, address, kind);
    sockets.push_back(std::move(bound.fd));
    return sockets;
  }
  const Result<std::vector<SocketAddress>> found = resolve(address);
  if (!found) return Status(found.status().code(), what(address, kind) + found.status().message());
  int error = 0;
  for (auto at = found->begin(); at != found->end(); ++at) {
    const auto is_same = [&](const SocketAddress& other) { return other.same_as(*at); };
    if (std::any_of(found->begin(), at, is_same)) continue;
    SocketAddress one = *at;
    // With port 0 the system chooses one for the first socket.
    if (!sockets.empty()) one.set_port(SocketAddress::local_of(sockets.front().get()).port());
    Bound bound = bind_to(one, kind, false);
    error = bound.error;
    // If another process has one of the addresses, some clients of the name would reach that.
    if (error != 0 && !is_foreign(error)) return bind_error(error, address, kind);
    if (error == 0) sockets.push_back(std::move(bound.fd));
  }
  if (sockets.empty()) return bind_error(error, address, kind);
  return sockets;
}

}  // namespace multiraft::env
