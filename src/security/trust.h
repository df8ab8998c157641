#pragma once
// Decides who a peer is, for every port and in both directions (docs/adr/0050-identity.md).

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "security/issuers.h"
#include "security/trust_records.h"

namespace multiraft::security {

enum class PeerKind : uint8_t { kNobody, kNode, kUser, kStoreClient };

/// Whom a port admits besides nodes.
struct Audience {
  bool has_users = false;
  std::shared_ptr<const CaSet> store = nullptr;  ///< The `client_ca` of the port's store.
};

struct Identification {
  PeerKind kind = PeerKind::kNobody;
  /// The fingerprints of the verified chain, beginning with the peer's own.
  std::vector<std::string> keys = {};
  std::string user = {};
  // -- For kNobody.
  int error = X509_V_ERR_CERT_REJECTED;
  std::string why = {};
};

/// Everything that the decision depends on at one moment. Immutable, so threads may share it.
struct Trust {
  std::shared_ptr<const Issuers> issuers = std::make_shared<Issuers>();
  std::shared_ptr<const TrustRecords> records = std::make_shared<TrustRecords>();
  /// The leader of group 0 has confirmed the records since this process started.
  bool is_confirmed = false;
  bool is_behind = false;  ///< See Freshness::kBehind.

  /// `others` are the untrusted certificates that the peer has sent along; may be null.
  Identification identify(X509* leaf, STACK_OF(X509) * others, const Audience& audience,
                          int64_t now) const;
  /// The part of identify() that can change during a connection. Returns why the peer is not what
  /// it was identified as, or an empty string. It verifies no signature, so a worker can afford to
  /// call it for all of its connections.
  std::string objection_to(const Identification& peer, const Audience& audience) const;
};

/// Explains why `cas` have refused `leaf` as the certificate of this kind of peer.
std::string describe_refusal(const Authorities::Verdict& verdict, X509* leaf,
                             const Authorities& cas, PeerKind kind);

}  // namespace multiraft::security
