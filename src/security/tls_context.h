#pragma once
// The settings of one kind of TLS connection: what this side shows, and whom it accepts.

#include <openssl/ssl.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "env/peer.h"
#include "multiraft/status.h"
#include "security/certificates.h"

namespace multiraft::security {

class PeerCheck;

/// What the certificate of the other side is worth.
struct Judgement {
  int error = X509_V_OK;  ///< Selects the alert, which is all that a refused peer learns.
  std::string why;        ///< For the log of this side.
  env::Peer peer;
  std::shared_ptr<PeerCheck> check;  ///< Null if the judgement cannot change.
};

/// Never changes, so threads may share it. Sessions are not resumed: every connection is judged by
/// the authorities of its own time.
class TlsContext {
 public:
  struct Options {
    bool is_server = false;
    /// TLS 1.3 only, and both sides must show a certificate. Otherwise TLS 1.2 is accepted too.
    bool is_between_nodes = false;
    bool needs_certificate = false;      ///< A server refuses clients that show none.
    const Identity* identity = nullptr;  ///< Null: a client without a certificate.
    /// Called on the thread of the handshake. Null: the usual checks of a client, by `authorities`.
    std::function<Judgement(X509* leaf, STACK_OF(X509) * others)> judge;
    const Authorities* authorities = nullptr;  ///< Null: those of the system.
    /// A server names them, so that clients only offer certificates that it can verify.
    std::vector<Certificate> named_issuers;
    /// A server agrees to HTTP/2 or HTTP/1.1 if the client asks (ALPN).
    bool offers_http2 = false;
  };

  /// kInvalidArgument if OpenSSL does not accept the identity, for example a key that is too short.
  static Result<std::shared_ptr<const TlsContext>> make(const Options& options);

  SSL_CTX* native() const { return native_.get(); }
  bool is_server() const { return is_server_; }

 private:
  explicit TlsContext(const Options& options);
  static int verify(X509_STORE_CTX* offered, void* self);

  const bool is_server_;
  const std::function<Judgement(X509*, STACK_OF(X509)*)> judge_;
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> native_;
};

}  // namespace multiraft::security
