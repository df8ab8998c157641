#pragma once
// The CAs that a security directory names, each with its one purpose.

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "security/certificates.h"
#include "security/directory.h"
#include "security/trust_records.h"

namespace multiraft::security {

/// The CAs of one purpose. They are compared by key, because anybody can copy a name.
struct CaSet {
  explicit CaSet(std::vector<Certificate> certificates = {});

  Authorities anchors;
  std::map<std::string, std::string> names;  ///< Quoted common names, by fingerprint.

  bool has(const std::string& fingerprint) const { return names.contains(fingerprint); }
};

/// The common name in quotes, safe to print.
std::string quoted_name(const X509* certificate);

/// Immutable once it has been read.
struct Issuers {
  /// Besides the CAs of ca.crt, its names include the issuer of this node's certificate.
  CaSet of_nodes;
  CaSet of_users;
  std::vector<std::string> peer_names;  ///< Patterns. Empty: any name.
  std::string own_key;                  ///< The fingerprint of this node's certificate.
  std::string own_issuer;               ///< The fingerprint of the CA that has issued it.
  bool is_own_issuer_listed = true;     ///< In ca.crt.

  /// Reads ca.crt and client-ca.crt.
  static Result<Issuers> read(const Files& files);
  /// `chain` is the verified chain of this node's certificate.
  void set_own_chain(const std::vector<Certificate>& chain);

  /// Refuses a CA that is named for both nodes and users.
  Status check_purposes(const Files& files) const;
  /// Refuses to replace `former` on a running node if that would add a conflict, or cut the node
  /// off.
  Status check_reload(const Issuers& former, const TrustRecords& records) const;
  /// Describes what the directory uses this key for. Empty if it does not name the key.
  std::string purpose_of(const std::string& fingerprint) const;
  /// One message for each CA of a store that the directory names too, and one if this node's own
  /// certificate is revoked.
  std::vector<std::string> conflicts_with(const TrustRecords& records) const;
  /// Advice for layouts that work only if other certificates, which the node cannot see, fit them.
  std::vector<std::string> notes() const;
};

}  // namespace multiraft::security
