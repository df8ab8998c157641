#include "security/client_authority.h"

#include "security/certificates.h"

namespace multiraft::security {

Status check_client_authority(std::string_view pem, const Trust& trust, int64_t now) {
  // Settings are shown and backed up, so a key in them would be a secret no longer.
  if (pem.find("PRIVATE KEY-----") != std::string_view::npos) {
    return {StatusCode::kInvalidArgument, "contains a private key; give only certificates"};
  }
  const auto certificates = parse_certificates(pem);
  if (!certificates) return certificates.status();
  for (const Certificate& each : *certificates) {
    std::string other = trust.issuers->purpose_of(key_fingerprint(each.get()));
    if (other.empty()) {
      // A client_ca may also list the certificate of a single client.
      const PeerKind kind = trust.identify(each.get(), nullptr, {.has_users = true}, now).kind;
      if (kind == PeerKind::kNobody) continue;
      other = "the certificate " + quoted_name(each.get()) +
              (kind == PeerKind::kNode ? " of a node" : " of a user");
    }
    return {StatusCode::kInvalidArgument,
            "contains " + other +
                ", which cannot also identify the clients of a store. Give only the store's own "
                "CA; multiraftctl security tenant DIR creates one"};
  }
  return Status::ok();
}

}  // namespace multiraft::security
