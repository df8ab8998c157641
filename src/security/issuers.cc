#include "security/issuers.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <utility>

#include "security/names.h"

namespace multiraft::security {
namespace {

// Changing only the store ends the report of a conflict, but its clients keep their certificates.
constexpr const char* kOwnIssuerConflictText =
    ", so clients of that store may be able to act as nodes. A CA may have only one purpose: first "
    "give the store its own CA (multiraftctl security tenant). Then also replace the CA of nodes, "
    "because the old certificates of those clients stay valid; see docs/security.md";
constexpr const char* kListedCaConflictText =
    ", so its certificates count only for that store. A CA may have only one purpose: replace it "
    "in the security directories. If you only change or delete the store, the certificates that "
    "this CA has issued to its clients can act as nodes or users; see docs/security.md";

}  // namespace

std::string quoted_name(const X509* certificate) {
  return '"' + printable_name(common_name_of(certificate)) + '"';
}

CaSet::CaSet(std::vector<Certificate> certificates) : anchors(std::move(certificates)) {
  for (const Certificate& each : anchors.certificates()) {
    names.emplace(key_fingerprint(each.get()), quoted_name(each.get()));
  }
}

Result<Issuers> Issuers::read(const Files& files) {
  Issuers issuers;
  auto node_cas = files.parse(kAuthorityFile, parse_certificates);
  if (!node_cas) return node_cas.status();
  issuers.of_nodes = CaSet(std::move(*node_cas));
  if (files.has(kClientAuthorityFile)) {
    auto user_cas = files.parse(kClientAuthorityFile, parse_certificates);
    if (!user_cas) return user_cas.status();
    issuers.of_users = CaSet(std::move(*user_cas));
  }
  return issuers;
}

void Issuers::set_own_chain(const std::vector<Certificate>& chain) {
  own_key = key_fingerprint(chain.front().get());
  const X509* issuer = chain[chain.size() == 1 || of_nodes.has(own_key) ? 0 : 1].get();
  own_issuer = key_fingerprint(issuer);
  is_own_issuer_listed = of_nodes.has(own_issuer);
  of_nodes.names.emplace(own_issuer, quoted_name(issuer));
}

Status Issuers::check_purposes(const Files& files) const {
  for (const auto& [fingerprint, name] : of_users.names) {
    if (!of_nodes.has(fingerprint)) continue;
    return files.error(kClientAuthorityFile,
                       "names the CA " + name +
                           " for users, and ca.crt names it for nodes. A CA may have only one "
                           "purpose: remove it from one of the two files");
  }
  return Status::ok();
}

Status Issuers::check_reload(const Issuers& former, const TrustRecords& records) const {
  if (!is_own_issuer_listed && !former.of_nodes.has(own_issuer)) {
    return {StatusCode::kInvalidArgument,
            "tls.crt is issued by the new intermediate CA " + of_nodes.names.at(own_issuer) +
                ", which other nodes would refuse. First add the old and the new issuer to ca.crt "
                "on every node"};
  }
  // A conflict that exists already must not block the steps that resolve it.
  TrustRecords unknown = records;
  std::erase_if(unknown.store_cas, [&](const StoreCa& ca) {
    const std::string& key = ca.fingerprint;
    if (key == own_issuer) return key == former.own_issuer;
    return of_nodes.has(key) ? former.of_nodes.has(key) : former.of_users.has(key);
  });
  const std::vector<std::string> added = conflicts_with(unknown);
  return added.empty() ? Status::ok() : Status(StatusCode::kInvalidArgument, added.front());
}

std::string Issuers::purpose_of(const std::string& fingerprint) const {
  if (of_nodes.has(fingerprint)) {
    const bool is_listed = fingerprint != own_issuer || is_own_issuer_listed;
    return "the CA " + of_nodes.names.at(fingerprint) + " of nodes (" +
           (is_listed ? kAuthorityFile : kCertificateFile) + ")";
  }
  if (!of_users.has(fingerprint)) return {};
  return "the CA " + of_users.names.at(fingerprint) + " of users (client-ca.crt)";
}

std::vector<std::string> Issuers::conflicts_with(const TrustRecords& records) const {
  std::vector<std::string> conflicts;
  for (const CaSet* set : {&of_nodes, &of_users}) {
    for (const auto& [fingerprint, name] : set->names) {
      const GroupId store = records.store_of(fingerprint);
      if (!store) continue;
      conflicts.push_back(
          purpose_of(fingerprint) + " is also in the client_ca of store " + to_string(store) +
          (fingerprint == own_issuer ? kOwnIssuerConflictText : kListedCaConflictText));
    }
  }
  if (records.is_revoked(own_key)) {
    conflicts.emplace_back(
        "the key of tls.crt is revoked: give this node a new key and certificate");
  }
  return conflicts;
}

std::vector<std::string> Issuers::notes() const {
  std::vector<std::string> texts;
  if (!is_own_issuer_listed) {
    texts.push_back("tls.crt is issued by the intermediate CA " + of_nodes.names.at(own_issuer) +
                    ", which ca.crt does not list. If any node has a certificate from another "
                    "intermediate CA, add all of these CAs to ca.crt on every node");
  }
  for (const Certificate& each : of_users.anchors.certificates()) {
    if (X509_check_ca(each.get()) == 0 || X509_get_pathlen(each.get()) == 0) continue;
    texts.push_back("only certificates that the CA " + quoted_name(each.get()) +
                    " has issued directly identify users. If a CA below it issues the "
                    "certificates of users, add that CA to client-ca.crt");
  }
  return texts;
}

}  // namespace multiraft::security
