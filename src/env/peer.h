#pragma once
// Who is at the other end of a stream, as far as TLS has proved it.

#include <string>

#include "env/network.h"

namespace multiraft::env {

/// Does not change during a connection.
struct Peer {
  bool is_tls = false;
  /// It has shown a valid certificate of a node of this cluster.
  bool is_node = false;
  /// The common name of its valid client certificate. Empty if it has shown none, and for a node.
  std::string user;
};

/// A stream of a network that authenticates its peers.
class AuthenticatedStream : public Stream {
 public:
  virtual const Peer& peer() const = 0;
};

/// Valid as long as the stream.
inline const Peer& peer_of(const Stream& stream) {
  static const Peer kUnknown;
  const auto* authenticated = dynamic_cast<const AuthenticatedStream*>(&stream);
  return authenticated != nullptr ? authenticated->peer() : kUnknown;
}

}  // namespace multiraft::env
