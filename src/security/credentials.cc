#include "security/credentials.h"

#include <algorithm>
#include <utility>

#include "security/admin_token.h"
namespace multiraft::security {
namespace {

using Purpose = Authorities::Purpose;

constexpr int64_t kNodeLifetimeSeconds = 90 * kDaySeconds;
constexpr int64_t kRenewAfterSeconds = 30 * kDaySeconds;

Status check_dates(const Files& files, const std::string& name, const X509* leaf, int64_t now) {
  if (now > valid_until(leaf)) {
    return files.error(name, "has expired at " + date_text(valid_until(leaf)));
  }
  if (now < valid_from(leaf)) {
    return files.error(name, "is not valid before " + date_text(valid_from(leaf)));
  }
  return Status::ok();
}

Result<Identity> operators_identity(const Files& files, int64_t now) {
  auto chain = files.parse(kCertificateFile, parse_certificates);
  if (!chain) return chain.status();
  auto key = files.parse(kKeyFile, parse_private_key);
  if (!key) return key.status();
  if (!key_belongs_to(*key, chain->front())) {
    return files.error(kKeyFile, "does not match the first certificate of tls.crt");
  }
  MR_RETURN_IF_ERROR(check_dates(files, kCertificateFile, chain->front().get(), now));
  return Identity{std::move(*chain), std::move(*key)};
}

Result<Identity> issued_identity(const Files& files, const std::vector<std::string>& hosts,
                                 int64_t now) {
  if (!files.has(kAuthorityKeyFile)) {
    return files.error(kAuthorityKeyFile, "is missing, and so are tls.crt and tls.key");
  }
  const Result<Identity> authority = find_authority(files, kAuthorityFile, kAuthorityKeyFile);
  if (!authority) return authority.status();
  MR_RETURN_IF_ERROR(check_dates(files, kAuthorityFile, authority->leaf(), now));
  Result<Identity> identity =
      issue({Subject::Use::kNode, "multiraft node", hosts, kNodeLifetimeSeconds}, &*authority, now);
  if (!identity) return files.error(kAuthorityKeyFile, "fails: " + identity.status().message());
  return identity;
}

/// Adds the node's own certificate to `issuers`, and checks it as other nodes will. Returns when
/// the first of its CAs expires.
Result<int64_t> add_own_identity(const Files& files, const std::string& name,
                                 const std::shared_ptr<Issuers>& issuers, const Identity& identity,
                                 int64_t now) {
  const std::string start = "is not valid for a node: ";
  if (issuers->of_users.anchors.verify(identity, Purpose::kAny, now).error == X509_V_OK) {
    return files.error(name, start +
                                 "client-ca.crt covers it, so one CA would identify both nodes "
                                 "(ca.crt) and users. Give users a CA of their own");
  }
  const auto verdict = issuers->of_nodes.anchors.verify(identity, Purpose::kAny, now);
  if (verdict.error != X509_V_OK) {
    return files.error(name, start + describe_refusal(verdict, identity.leaf(),
                                                      issuers->of_nodes.anchors, PeerKind::kNode));
  }
  issuers->set_own_chain(verdict.chain);
  MR_RETURN_IF_ERROR(issuers->check_purposes(files));
  const Identification self =
      Trust{issuers}.identify(identity.leaf(), stack_of(identity.chain).get(), {}, now);
  if (self.kind != PeerKind::kNode) return files.error(name, start + self.why);
  return verdict.issuers_valid_until;
}

/// Such a CA may also serve web servers and other clusters, whose certificates would all be nodes.
Status check_peer_names(const Files& files, const Issuers& issuers) {
  if (!issuers.peer_names.empty()) return Status::ok();
  for (const Certificate& ca : issuers.of_nodes.anchors.certificates()) {
    if (is_authority_of(ca.get(), "nodes")) continue;
    return files.error(kAuthorityFile,
                       "has the CA " + quoted_name(ca.get()) +
                           ", which multiraftctl security init did not create, so every "
                           "certificate from it could act as a node. Start the node with "
                           "-peer_names (Options::peer_names) set to the names in the certificates "
                           "of your nodes, such as '*.db.example.com'");
  }
  return Status::ok();
}

Status read_secrets(const Files& files, Credentials& credentials) {
  auto keys = files.parse(kGossipKeysFile, parse_gossip_keys);
  if (!keys) return keys.status();
  credentials.gossip_keys = std::move(*keys);
  auto hashes = read_admin_token_hashes(files);
  if (!hashes) return hashes.status();
  credentials.admin_token_hashes = std::move(*hashes);
  const auto tokens = files.parse(kAdminTokenFile, parse_tokens);
  if (tokens && !files.has(kAdminHashFile)) credentials.admin_token = tokens->front();
  return Status::ok();
}

Result<std::shared_ptr<const TlsContext>> make_tenant_server(
    const std::shared_ptr<const LiveTrust>& trust, const Identity& identity, CaSet of_tenant) {
  TlsContext::Options options;
  options.is_server = options.needs_certificate = options.offers_http2 = true;
  options.identity = &identity;
  options.named_issuers = of_tenant.anchors.certificates();
  options.judge = PeerJudge{trust, {.store = std::make_shared<const CaSet>(std::move(of_tenant))}};
  return TlsContext::make(options);
}

Status make_contexts(const std::shared_ptr<const LiveTrust>& trust, const Identity& identity,
                     Credentials& credentials) {
  TlsContext::Options options;
  const auto make = [&options](std::shared_ptr<const TlsContext>& context) {
    auto made = TlsContext::make(options);
    if (made) context = std::move(*made);
    return made.status();
  };
  credentials.tenant_server = [trust, identity](CaSet of_tenant) {
    return make_tenant_server(trust, identity, std::move(of_tenant));
  };
  options.identity = &identity;
  options.is_between_nodes = true;
  // Host names are not compared: any node may be reached under any address, and the protocol above
  // checks which node it is.
  const Issuers& issuers = *credentials.issuers;
  options.judge = PeerJudge{trust, {}, issuers.own_key};
  MR_RETURN_IF_ERROR(make(credentials.node_client));
  options.is_server = true;
  options.judge = PeerJudge{trust};
  MR_RETURN_IF_ERROR(make(credentials.raft_server));
  options.is_between_nodes = false;
  options.judge = PeerJudge{trust, {.has_users = true}};
  const CaSet& named = issuers.of_users.names.empty() ? issuers.of_nodes : issuers.of_users;
  options.named_issuers = named.anchors.certificates();
  return make(credentials.api_server);
}

}  // namespace

bool Credentials::needs_renewal(int64_t now) const {
  // If the clock was set back, the certificate may lie in the future.
  return issued_at &&
         (now - *issued_at >= kRenewAfterSeconds || *issued_at - now > kDaySeconds / 2);
}

std::vector<std::string> credential_files() {
  return {kAuthorityFile,       kAuthorityKeyFile, kCertificateFile, kKeyFile,
          kClientAuthorityFile, kGossipKeysFile,   kAdminTokenFile,  kAdminHashFile};
}

Result<std::shared_ptr<const Credentials>> make_credentials(
    const Files& files, const CredentialOptions& options,
    const std::shared_ptr<const LiveTrust>& trust) {
  Result<Issuers> read = Issuers::read(files);
  if (!read) return read.status();
  const auto issuers = std::make_shared<Issuers>(std::move(*read));
  issuers->peer_names = options.peer_names;
  auto credentials = std::make_shared<Credentials>();
  credentials->issuers = issuers;
  const int64_t now = trust->clock().wall_ns() / env::kSecond;
  const bool is_given = files.has(kCertificateFile) || files.has(kKeyFile);
  const Result<Identity> identity =
      is_given ? operators_identity(files, now) : issued_identity(files, options.hosts, now);
  if (!identity) return identity.status();
  if (!is_given) credentials->issued_at = now;
  const std::string origin = is_given ? kCertificateFile : kAuthorityKeyFile;
  const Result<int64_t> authority_end = add_own_identity(files, origin, issuers, *identity, now);
  if (!authority_end) return authority_end.status();
  MR_RETURN_IF_ERROR(read_secrets(files, *credentials));
  MR_RETURN_IF_ERROR(check_peer_names(files, *issuers));
  if (const Status made = make_contexts(trust, *identity, *credentials); !made) {
    return files.error(origin, made.message());
  }

  std::vector<Expiry>& expiries = credentials->expiries;
  const std::string rotate = "Run multiraftctl security rotate";
  const std::string renew =
      "Renew " + files.path(origin) + " with multiraftctl security node, or at your own CA";
  expiries.push_back({"node", is_given ? renew : rotate, {valid_until(identity->leaf())}});
  if (*authority_end != INT64_MAX) {
    expiries.push_back(
        {"authority", rotate + ", or replace your own CA in ca.crt and tls.crt", {*authority_end}});
  }
  if (const auto& of_users = issuers->of_users.anchors.certificates(); !of_users.empty()) {
    expiries.push_back({"client_authority", rotate + ", or replace your own CA in client-ca.crt",
                        ends_of(of_users)});
  }
  return std::shared_ptr<const Credentials>(std::move(credentials));
}

Result<Identity> find_authority(const Files& files, const std::string& certificates,
                                const std::string& key) {
  const auto candidates = files.parse(certificates, parse_certificates);
  if (!candidates) return candidates.status();
  const auto secret = files.parse(key, parse_private_key);
  if (!secret) return secret.status();
  Identity found{{}, *secret};
  for (const Certificate& each : *candidates) {
    // An authority may have been extended with the same key.
    const bool is_better =
        found.chain.empty() || valid_until(each.get()) > valid_until(found.leaf());
    if (is_better && key_belongs_to(*secret, each)) found.chain = {each};
  }
  if (found.chain.empty())
    return files.error(key, "does not match any certificate of " + certificates);
  return found;
}

Result<std::vector<nodes::gossip::Key>> parse_gossip_keys(std::string_view text) {
  auto keys = nodes::gossip::parse_keys(text);
  if (keys) return keys;
  return Status(StatusCode::kInvalidArgument, "cannot be read: " + keys.status().message());
}

}  // namespace multiraft::security
