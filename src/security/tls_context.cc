#include "security/tls_context.h"

#include <openssl/err.h>

#include <algorithm>

#include "base/assert.h"

namespace multiraft::security {
namespace {

constexpr int kSecurityLevel = 2;
constexpr long kChainBytesMax = 32L * 1024;

/// Of the suites of TLS 1.2, only those with forward secrecy and authenticated encryption.
bool keep_strong_suites(SSL_CTX* context) {
  std::string names;
  const STACK_OF(SSL_CIPHER)* suites = SSL_CTX_get_ciphers(context);
  for (int i = 0; i < sk_SSL_CIPHER_num(suites); ++i) {
    const SSL_CIPHER* suite = sk_SSL_CIPHER_value(suites, i);
    if (SSL_CIPHER_get_kx_nid(suite) != NID_kx_ecdhe || SSL_CIPHER_is_aead(suite) != 1) continue;
    names.append(names.empty() ? "" : ":").append(SSL_CIPHER_get_name(suite));
  }
  if (names.empty()) return SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1;
  return SSL_CTX_set_cipher_list(context, names.c_str()) == 1;
}

/// Only narrows what the system's configuration of OpenSSL allows.
bool set_protocol(SSL_CTX* context, bool is_between_nodes) {
  SSL_CTX_set_security_level(context,
                             std::max(SSL_CTX_get_security_level(context), kSecurityLevel));
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                   SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  // An idle connection gives back the 34 KB of its record buffers.
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_max_cert_list(context, kChainBytesMax);
  const long version = std::max<long>(SSL_CTX_get_min_proto_version(context),
                                      is_between_nodes ? TLS1_3_VERSION : TLS1_2_VERSION);
  return SSL_CTX_set_min_proto_version(context, version) == 1 &&
         SSL_CTX_set_num_tickets(context, 0) == 1 && keep_strong_suites(context);
}

bool set_identity(SSL_CTX* context, const Identity& identity) {
  if (SSL_CTX_use_certificate(context, identity.leaf()) != 1) return false;
  for (size_t i = 1; i < identity.chain.size(); ++i) {
    if (SSL_CTX_add1_chain_cert(context, identity.chain[i].get()) != 1) return false;
  }
  return SSL_CTX_use_PrivateKey(context, identity.key.get()) == 1;
}

/// HTTP/1.1 first: gRPC's clients offer nothing but HTTP/2, and the others expect no gRPC.
int choose_http_version(SSL*, const unsigned char** chosen, unsigned char* chosen_size,
                        const unsigned char* offered, unsigned offered_size, void*) {
  static constexpr unsigned char kVersions[] = "\x08http/1.1\x02h2";
  const int outcome = SSL_select_next_proto(const_cast<unsigned char**>(chosen), chosen_size,
                                            kVersions, sizeof kVersions - 1, offered, offered_size);
  return outcome == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

}  // namespace

TlsContext::TlsContext(const Options& options)
    : is_server_(options.is_server),
      judge_(options.judge),
      native_(SSL_CTX_new(is_server_ ? TLS_server_method() : TLS_client_method()), SSL_CTX_free) {}

Result<std::shared_ptr<const TlsContext>> TlsContext::make(const Options& options) {
  MR_ASSERT(!options.is_server || (options.judge && options.identity != nullptr));
  const std::shared_ptr<TlsContext> made(new TlsContext(options));
  SSL_CTX* context = made->native();
  if (context == nullptr || !set_protocol(context, options.is_between_nodes) ||
      (options.identity != nullptr && !set_identity(context, *options.identity))) {
    return Status(StatusCode::kInvalidArgument,
                  "cannot be used for TLS (" + take_openssl_error() + ")");
  }
  if (options.offers_http2) SSL_CTX_set_alpn_select_cb(context, &choose_http_version, nullptr);
  const int required =
      options.is_between_nodes || options.needs_certificate ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER | required, nullptr);
  if (options.judge) {
    SSL_CTX_set_cert_verify_callback(context, &TlsContext::verify, made.get());
  } else if (options.authorities != nullptr) {
    SSL_CTX_set1_cert_store(context, options.authorities->store());
  } else {
    SSL_CTX_set_default_verify_paths(context);
  }
  for (const Certificate& each : options.named_issuers) SSL_CTX_add_client_CA(context, each.get());
  ERR_clear_error();
  return std::shared_ptr<const TlsContext>(made);
}

/// The application data of a connection is the place for its Judgement.
int TlsContext::verify(X509_STORE_CTX* offered, void* self) {
  const auto* connection = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(offered, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto* judgement = static_cast<Judgement*>(SSL_get_app_data(connection));
  *judgement = static_cast<const TlsContext*>(self)->judge_(X509_STORE_CTX_get0_cert(offered),
                                                            X509_STORE_CTX_get0_untrusted(offered));
  X509_STORE_CTX_set_error(offered, judgement->error);
  return judgement->error == X509_V_OK ? 1 : 0;
}

}  // namespace multiraft::security
