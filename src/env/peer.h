#pragma once
// Who is at the other end of a stream, as far as TLS has proved it.

#include <string>

#include "env/network.h"

namespace multiraft::env {

/// Does not change during a connection. The stream fails when the certificate is withdrawn.
struct Peer {
  bool is_tls = false;
  /// It has shown a valid certificate of a node of this cluster.
  bool is_node = false;
  /// The common name of its valid client certificate. Empty if it has shown none, and for a node.
  std::string user;
  /// It has shown a valid certificate of a client of the store whose port this is.
  bool is_store_client = false;
  /// Names its certificate: the SHA-256 of the public key (the DER of SubjectPublicKeyInfo), as 64
  /// hexadecimal digits. Empty if it has shown none.
  std::string fingerprint;
};

/// A stream of a network that authenticates its peers.
class AuthenticatedStream : public Stream {
 public:
  virtual const Peer& peer() const = 0;
  /// True if one of the two certificates has been replaced, so that the stream may fail soon. The
  /// side that has opened it should finish what is under way, and then open a new one.
  virtual bool is_outdated() const = 0;
};

/// Valid as long as the stream.
inline const Peer& peer_of(const Stream& stream) {
  static const Peer& kUnknown = *new Peer;  // Never destroyed: nodes may run during exit().
  const auto* authenticated = dynamic_cast<const AuthenticatedStream*>(&stream);
  return authenticated != nullptr ? authenticated->peer() : kUnknown;
}

inline bool is_outdated(const Stream& stream) {
  const auto* authenticated = dynamic_cast<const AuthenticatedStream*>(&stream);
  return authenticated != nullptr && authenticated->is_outdated();
}

/// Ends the message of an error if an authenticated node has refused our certificate as revoked.
inline constexpr const char* kRevokedByPeer = "the cluster has revoked our certificate";

inline bool is_revoked_by_peer(const Status& status) {
  return status.code() == StatusCode::kInvalidArgument &&
         status.message().ends_with(kRevokedByPeer);
}

}  // namespace multiraft::env
