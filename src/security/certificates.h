#pragma once
// X.509 certificates and their keys: reading, issuing and verifying. Times are seconds since 1970.
// None of these objects changes after it was made, so threads may share them.

#include <openssl/x509.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/status.h"

namespace multiraft::security {

inline constexpr int64_t kDaySeconds = 24 * 3'600;

using Certificate = std::shared_ptr<X509>;
using PrivateKey = std::shared_ptr<EVP_PKEY>;

/// What one side of a connection shows, and the proof that it may.
struct Identity {
  std::vector<Certificate> chain;  ///< Its own certificate, then any intermediate ones.
  PrivateKey key;

  X509* leaf() const { return chain.front().get(); }
};

// -- Reading and writing. Errors are kInvalidArgument, and complete a sentence about the file.

/// At least one.
Result<std::vector<Certificate>> parse_certificates(std::string_view pem);
Result<PrivateKey> parse_private_key(std::string_view pem);
std::string to_pem(const Certificate& certificate);
std::string to_pem(const std::vector<Certificate>& certificates);
std::string to_pem(const PrivateKey& key);

bool key_belongs_to(const PrivateKey& key, const Certificate& certificate);
int64_t valid_from(const X509* certificate);
int64_t valid_until(const X509* certificate);
/// Empty unless there is exactly one.
std::string common_name_of(const X509* certificate);
/// The DNS names and URIs among its alternative names, and its common name.
std::vector<std::string> names_of(const X509* certificate);
/// As in env::Peer. Unlike a hash of the whole certificate, it does not cover the signature, which
/// anybody can replace by an equally valid one if it is ECDSA.
std::string key_fingerprint(const X509* certificate);
/// The DNS names and IP addresses among its alternative names.
std::vector<std::string> hosts_of(const X509* certificate);
/// "2031-05-17T08:00:00Z".
std::string date_text(int64_t seconds);
/// Why the last call of OpenSSL on this thread has failed. Clears its errors.
std::string take_openssl_error();

// -- Issuing.

/// 256 random bits as 64 hexadecimal digits.
std::string random_secret();

struct Subject {
  enum class Use : uint8_t { kAuthority, kNode, kClient };
  Use use = Use::kClient;
  std::string common_name;
  std::vector<std::string> hosts;  ///< Each one is_ip_address() or is_dns_name().
  int64_t lifetime_s = 0;
  PrivateKey key = nullptr;  ///< Null: a new key is made.
};
/// Makes a certificate, which is valid from a day before `now`, since clocks
/// differ. Without an `issuer` it is self-signed.
Result<Identity> issue(const Subject& subject, const Identity* issuer, int64_t now);
/// A CA for ten years. Each has its own name, so that clients can tell them apart in a rotation.
Result<Identity> new_authority(const std::string& of_whom, int64_t now);
/// True if new_authority() has made it, as far as its name shows.
bool is_authority_of(const X509* certificate, const std::string& of_whom);

// -- Verifying.

/// The form in which OpenSSL takes a chain. The certificates must outlive the result.
std::shared_ptr<STACK_OF(X509)> stack_of(const std::vector<Certificate>& certificates);

/// True if it has a key usage without digitalSignature.
bool lacks_signing_usage(X509* certificate);
bool has_subject_of_issuer(const X509* certificate);

/// The certificates of a file such as ca.crt. Each is trusted, whether it is a root or not.
class Authorities {
 public:
  enum class Purpose : uint8_t { kAny, kServer, kClient };
  struct Verdict {
    int error = X509_V_OK;
    int64_t issuers_valid_until = INT64_MAX;  ///< The earliest end among those that were needed.
    std::vector<Certificate> chain = {};      ///< From the leaf to the trusted certificate.
    int error_depth = 0;                      ///< The place in the chain of the one at fault.
  };

  explicit Authorities(std::vector<Certificate> certificates = {});

  /// `others`: intermediate certificates, which are not trusted; may be null.
  Verdict verify(X509* leaf, STACK_OF(X509) * others, Purpose purpose, int64_t now) const;
  Verdict verify(const Identity& identity, Purpose purpose, int64_t now) const;
  /// Verifies a client as etcd does, whose TLS library accepts two more kinds of certificate: those
  /// whose key usage lacks digitalSignature, and those that look self-signed because they have the
  /// subject of their CA. All other checks of verify() apply.
  Verdict verify_etcd_client(X509* leaf, STACK_OF(X509) * others, int64_t now) const;
  const std::vector<Certificate>& certificates() const { return certificates_; }
  X509_STORE* store() const { return store_.get(); }

 private:
  Verdict verify_chain(X509* leaf, STACK_OF(X509) * others, Purpose purpose, int64_t now,
                       X509_STORE_CTX_verify_cb on_step) const;

  std::vector<Certificate> certificates_;
  std::shared_ptr<X509_STORE> store_;
};

}  // namespace multiraft::security
