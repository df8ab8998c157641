#include "security/client_authority.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <set>

#include "security/certificates.h"

namespace multiraft::security {
namespace {

/// Compares keys only, because names can be copied, and dates change without a change of settings.
bool is_signed_by(const Certificate& certificate, const Certificate& issuer) {
  const bool is_signed = X509_verify(certificate.get(), X509_get0_pubkey(issuer.get())) == 1;
  ERR_clear_error();
  return is_signed;
}

bool may_have_intermediates(const Certificate& ca) {
  return X509_check_ca(ca.get()) != 0 && X509_get_pathlen(ca.get()) != 0;
}

}  // namespace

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

std::string effect_on_other_stores(std::string_view pem, const ClientCas& stores) {
  auto candidates = parse_certificates(pem);
  if (!candidates) return {};
  std::erase_if(*candidates, [](const Certificate& each) { return is_signed_by(each, each); });
  if (candidates->empty()) return {};
  std::set<std::string> listed;
  std::vector<std::pair<GroupId, Certificate>> delegating;
  for (const auto& [store, client_ca] : stores) {
    const auto cas = parse_certificates(client_ca);
    if (!cas) continue;
    for (const Certificate& ca : *cas) {
      listed.insert(key_fingerprint(ca.get()));
      if (may_have_intermediates(ca)) delegating.emplace_back(store, ca);
    }
  }
  if (delegating.empty()) return {};
  for (const Certificate& each : *candidates) {
    if (listed.contains(key_fingerprint(each.get()))) continue;
    const std::string start = "contains " + quoted_name(each.get());
    const auto parent = std::ranges::find_if(
        delegating, [&each](const auto& store) { return is_signed_by(each, store.second); });
    if (parent != delegating.end()) {
      return start + ", which is below the client_ca of store " + to_string(parent->first) +
             ". That store would refuse all clients with certificates from it";
    }
    // The certificates in between are unknown here. Even a chain to another root proves nothing,
    // because any CA can issue a certificate for the public key of a foreign intermediate.
    return start + ", which is not self-signed. If it is below the client_ca of a store, such as " +
           "store " + to_string(delegating.front().first) +
           ", that store would refuse all clients with certificates from it";
  }
  return {};
}

}  // namespace multiraft::security
