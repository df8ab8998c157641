#pragma once
// IP addresses with ports, in the form that the kernel uses.

#include <sys/socket.h>

#include <optional>
#include <string>
#include <vector>

#include "env/network.h"
#include "multiraft/status.h"

namespace multiraft::env {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = sizeof(sockaddr_storage);

  sockaddr* raw() { return reinterpret_cast<sockaddr*>(&storage); }
  const sockaddr* raw() const { return reinterpret_cast<const sockaddr*>(&storage); }
  int family() const { return storage.ss_family; }
  uint16_t port() const;
  void set_port(uint16_t port);
  /// "10.0.0.1:80" or "[::1]:80". An IPv4 address mapped into IPv6 is shown as IPv4.
  std::string to_string() const;
  /// With a numeric host. An IPv4 address mapped into IPv6 becomes IPv4.
  Address to_address() const;
  /// True if address and port are equal.
  bool same_as(const SocketAddress& other) const;

  /// For a numeric `host` (IPv4 or IPv6); nullopt for a name.
  static std::optional<SocketAddress> numeric(const std::string& host, uint16_t port);
  /// The local address of this socket.
  static SocketAddress local_of(int fd);
};

/// Uses the system's resolver, which may block for many seconds. Returns at least one address, or
/// kUnavailable with the resolver's reason.
Result<std::vector<SocketAddress>> resolve(const Address& address);

}  // namespace multiraft::env
