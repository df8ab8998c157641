#pragma once
// What the registry adds to the security directory: revoked keys and the CAs of stores. A node
// keeps a copy in its state directory, because it accepts connections before it has read the
// registry.

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::security {

inline constexpr const char* kTrustFile = "trust";

struct NamedKey {
  std::string fingerprint;  ///< As in env::Peer.
  std::string name;         ///< The certificate's common name, safe to print.
};
/// The keys of all certificates in `pem`, in order. An error completes a sentence about the file.
Result<std::vector<NamedKey>> keys_of_certificates(std::string_view pem);

/// The records as the registry has them.
struct RegistryTrust {
  std::vector<std::string> revoked;                         ///< Fingerprints, sorted.
  std::vector<std::pair<GroupId, std::string>> client_cas;  ///< PEM, for each store.
};

struct StoreCa {
  std::string fingerprint;
  GroupId store;

  static constexpr size_t kEncodedBytesMin = 12;
  friend bool operator==(const StoreCa&, const StoreCa&) = default;
};

template <class Io, MaybeConst<StoreCa> T>
void fields(Io& io, T& ca) {
  io(ca.fingerprint, ca.store);
}

/// Both lists are sorted by fingerprint.
struct TrustRecords {
  std::vector<std::string> revoked;
  std::vector<StoreCa> store_cas;

  bool is_revoked(const std::string& fingerprint) const;
  /// A store whose `client_ca` has this key, or 0.
  GroupId store_of(const std::string& fingerprint) const;
  friend bool operator==(const TrustRecords&, const TrustRecords&) = default;
};

/// The contents of kTrustFile (docs/formats/trust.md).
std::string encode_trust_records(const TrustRecords& records);
/// kCorruption completes a sentence about the file.
Result<TrustRecords> decode_trust_records(std::string_view bytes);

}  // namespace multiraft::security
