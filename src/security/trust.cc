#include "security/trust.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <utility>

#include "security/names.h"

namespace multiraft::security {
namespace {

using ChainKeys = std::vector<std::string>;

Identification nobody(std::string why, int error = X509_V_ERR_CERT_REJECTED) {
  return {.error = error, .why = std::move(why)};
}

bool is_unknown_issuer(int error) {
  return error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT ||
         error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
         error == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE ||
         error == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT ||
         error == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN;
}

bool is_signed_by_any(X509* leaf, const Authorities& cas) {
  const bool is_signed = std::ranges::any_of(cas.certificates(), [leaf](const Certificate& ca) {
    return X509_NAME_cmp(X509_get_subject_name(ca.get()), X509_get_issuer_name(leaf)) == 0 &&
           X509_verify(leaf, X509_get0_pubkey(ca.get())) == 1;
  });
  ERR_clear_error();
  return is_signed;
}

/// OpenSSL has one error for three extensions, in any certificate of the chain.
std::string describe_wrong_usage(const Authorities::Verdict& verdict, X509* leaf, PeerKind kind) {
  const bool is_node = kind == PeerKind::kNode;
  const std::string needed = is_node ? "serverAuth and clientAuth" : "clientAuth";
  if (verdict.error_depth > 0) return "the usages of its CA certificate must allow " + needed;
  const uint32_t bits = XKU_SSL_CLIENT | (is_node ? XKU_SSL_SERVER : 0U);
  if ((X509_get_extended_key_usage(leaf) & bits) != bits) {
    return "its extended key usage is wrong; issue it with " + needed;
  }
  if (lacks_signing_usage(leaf))
    return "its key usage lacks digitalSignature; issue it with that usage";
  return "its nsCertType is wrong; issue it without that extension";
}

bool has_peer_name(const Issuers& issuers, const X509* leaf) {
  for (const std::string& name : names_of(leaf)) {
    for (const std::string& pattern : issuers.peer_names) {
      if (matches_pattern(pattern, name)) return true;
    }
  }
  return issuers.peer_names.empty();
}

/// A certificate that is itself listed among the CAs vouches for itself.
const std::string& issuer_in(const ChainKeys& keys, const CaSet& cas) {
  return keys[keys.size() == 1 || cas.has(keys.front()) ? 0 : 1];
}

std::string belongs_to_store(GroupId store) {
  return "its CA is in the client_ca of store " + to_string(store);
}

std::string objection_to_node(const Trust& trust, const ChainKeys& keys) {
  const Issuers& issuers = *trust.issuers;
  if (issuers.of_users.has(issuer_in(keys, issuers.of_users))) {
    return "it is that of a client, not of a node";
  }
  const std::string& issuer = issuer_in(keys, issuers.of_nodes);
  // A CA with two purposes keeps only the lower one. The exception is the CA of this node, because
  // without it the cluster could not even commit the change that ends the conflict.
  const GroupId store = trust.records->store_of(issuer);
  if (store && issuer != issuers.own_issuer) return belongs_to_store(store);
  if (issuers.of_nodes.has(issuer)) return {};
  return "its direct issuer is not in ca.crt; add that CA only if it issues nothing but the "
         "certificates of nodes";
}

std::string objection_to_user(const Trust& trust, const ChainKeys& keys) {
  const std::string& issuer = issuer_in(keys, trust.issuers->of_users);
  if (const GroupId store = trust.records->store_of(issuer)) return belongs_to_store(store);
  if (trust.issuers->of_users.has(issuer)) return {};
  return "its direct issuer is not in client-ca.crt; add that CA only if it issues nothing but the "
         "certificates of users";
}

/// A tenant may delegate to CAs below its own, so the nearest CA that has a purpose decides.
std::string objection_to_store_client(const Trust& trust, const ChainKeys& keys, const CaSet& cas) {
  if (!trust.is_confirmed) return "this node has not heard from group 0 since its start";
  if (trust.is_behind) return "this node's copy of the registry is behind";
  if (cas.has(keys.front())) return {};
  for (size_t i = 1; i < keys.size(); ++i) {
    if (cas.has(keys[i])) return {};
    if (const GroupId store = trust.records->store_of(keys[i])) return belongs_to_store(store);
    const std::string purpose = trust.issuers->purpose_of(keys[i]);
    if (!purpose.empty()) return "it is from " + purpose;
  }
  return "it is from another CA";
}

/// What a peer has sent, and the circumstances under which it is checked.
struct Candidate {
  const Trust& trust;
  const Audience& audience;
  X509* leaf;
  STACK_OF(X509) * others;
  int64_t now;

  Identification prove(PeerKind kind, const CaSet& cas) const {
    const auto verdict = kind == PeerKind::kStoreClient
                             ? cas.anchors.verify_etcd_client(leaf, others, now)
                             : cas.anchors.verify(leaf, others, Authorities::Purpose::kClient, now);
    if (verdict.error != X509_V_OK) {
      return nobody(describe_refusal(verdict, leaf, cas.anchors, kind), verdict.error);
    }
    Identification peer{kind};
    for (const Certificate& each : verdict.chain) peer.keys.push_back(key_fingerprint(each.get()));
    if (std::string why = trust.objection_to(peer, audience); !why.empty()) {
      // A node stops when it is told of its revocation, so records that may be old do not tell it.
      const bool tells = trust.is_confirmed && trust.records->is_revoked(peer.keys.front());
      return nobody(std::move(why), tells ? X509_V_ERR_CERT_REVOKED : X509_V_ERR_CERT_REJECTED);
    }
    // The root has issued a tenant's intermediate CA directly, and usually without limits on usage.
    if (kind != PeerKind::kStoreClient && X509_check_ca(leaf) != 0 && !cas.has(peer.keys.front())) {
      return nobody("it is the certificate of a CA; issue one with basicConstraints CA:FALSE");
    }
    return peer;
  }

  Identification prove_node() const {
    Identification peer = prove(PeerKind::kNode, trust.issuers->of_nodes);
    if (peer.kind == PeerKind::kNobody) return peer;
    const Authorities& anchors = trust.issuers->of_nodes.anchors;
    const auto verdict = anchors.verify(leaf, others, Authorities::Purpose::kServer, now);
    if (verdict.error != X509_V_OK) {
      return nobody(describe_refusal(verdict, leaf, anchors, PeerKind::kNode), verdict.error);
    }
    if (has_peer_name(*trust.issuers, leaf)) return peer;
    return nobody("no name of " + quoted_name(leaf) + " matches -peer_names");
  }

  Identification prove_user() const {
    Identification peer = prove(PeerKind::kUser, trust.issuers->of_users);
    if (peer.kind == PeerKind::kNobody) return peer;
    peer.user = common_name_of(leaf);
    if (!peer.user.empty() && peer.user == printable_name(peer.user)) return peer;
    return nobody("its common name is not the name of a user");
  }
};

}  // namespace

/// Each kind needs a proof of its own, and the failure of one proof is never part of another.
Identification Trust::identify(X509* leaf, STACK_OF(X509) * others, const Audience& audience,
                               int64_t now) const {
  const Candidate candidate{*this, audience, leaf, others, now};
  Identification node = candidate.prove_node();
  if (node.kind == PeerKind::kNode || (!audience.has_users && !audience.store)) return node;
  Identification client = audience.store ? candidate.prove(PeerKind::kStoreClient, *audience.store)
                                         : candidate.prove_user();
  if (client.kind != PeerKind::kNobody) return client;
  const char* start =
      audience.store ? "the store's client_ca does not cover it (" : "it is not a user's (";
  return nobody(start + client.why + "), and it is not a node's (" + node.why + ")",
                is_unknown_issuer(client.error) ? node.error : client.error);
}

std::string Trust::objection_to(const Identification& peer, const Audience& audience) const {
  for (const std::string& key : peer.keys) {
    if (records->is_revoked(key)) return "the key " + key + " is revoked";
    // If a record could revoke the CA of nodes, no cluster would be left to undo the mistake.
    if (peer.kind == PeerKind::kNode) break;
  }
  switch (peer.kind) {
    case PeerKind::kNode:
      return objection_to_node(*this, peer.keys);
    case PeerKind::kUser:
      return objection_to_user(*this, peer.keys);
    case PeerKind::kStoreClient:
      return objection_to_store_client(*this, peer.keys, *audience.store);
    case PeerKind::kNobody:
      break;
  }
  return "it was not identified";
}

std::string describe_refusal(const Authorities::Verdict& verdict, X509* leaf,
                             const Authorities& cas, PeerKind kind) {
  if (is_unknown_issuer(verdict.error)) {
    if (has_subject_of_issuer(leaf) && is_signed_by_any(leaf, cas)) {
      return "it has the same subject as its CA, so it looks self-signed; issue it with another "
             "subject";
    }
    return kind == PeerKind::kNode
               ? "it is signed by a CA that is not in ca.crt"
               : "it is from another CA, or was sent without its intermediate certificates";
  }
  switch (verdict.error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "it has expired, or its CA certificate has";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "it is not valid yet; check the clocks";
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return "its signature does not match, so it is probably from another CA with the same name";
    case X509_V_ERR_INVALID_PURPOSE:
      return describe_wrong_usage(verdict, leaf, kind);
    case X509_V_ERR_EE_KEY_TOO_SMALL:
    case X509_V_ERR_CA_KEY_TOO_SMALL:
      return "its key or that of its CA is too short; an RSA key needs at least 2048 bits";
    case X509_V_ERR_CA_MD_TOO_WEAK:
      return "it or its CA is signed with a weak hash such as SHA-1; issue it with SHA-256";
    default:
      return X509_verify_cert_error_string(verdict.error);
  }
}

}  // namespace multiraft::security
