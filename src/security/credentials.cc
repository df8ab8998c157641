#include "security/credentials.h"

#include <algorithm>
#include <utility>

#include "security/names.h"

namespace multiraft::security {
namespace {

using Purpose = Authorities::Purpose;

constexpr int64_t kNodeLifetimeSeconds = 90 * kDaySeconds;
constexpr int64_t kRenewAfterSeconds = 30 * kDaySeconds;
/// The admin token opens everything, so it must not be guessed.
constexpr size_t kAdminTokenBytesMin = 32;

Judgement refusal(int error, std::string why) { return {error, std::move(why), {}}; }

std::string describe_error(int error) {
  switch (error) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      return "it is from another authority than those in ca.crt";
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "it has expired, or its authority has";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "it is not valid yet; check the clocks";
    case X509_V_ERR_INVALID_PURPOSE:
      return "its usages do not fit; a node needs serverAuth and clientAuth, a user clientAuth";
    default:
      return X509_verify_cert_error_string(error);
  }
}

/// Decides who is a node and who is a user.
struct Trust {
  Authorities of_nodes;
  Authorities of_clients;
  std::vector<std::string> peer_names;
  const env::Clock* clock = nullptr;

  int64_t now() const { return clock->wall_ns() / env::kSecond; }

  bool has_peer_name(const X509* leaf) const {
    for (const std::string& name : names_of(leaf)) {
      for (const std::string& pattern : peer_names) {
        if (matches_pattern(pattern, name)) return true;
      }
    }
    return peer_names.empty();
  }

  /// Even if the authority of clients is itself below one of nodes.
  bool is_of_client(X509* leaf, STACK_OF(X509) * others) const {
    return of_clients.verify(leaf, others, Purpose::kAny, now()).error == X509_V_OK;
  }

  Judgement judge_node(X509* leaf, STACK_OF(X509) * others, Purpose purpose) const {
    if (is_of_client(leaf, others)) {
      return refusal(X509_V_ERR_CERT_REJECTED, "it is that of a client, not of a node");
    }
    const int error = of_nodes.verify(leaf, others, purpose, now()).error;
    if (error != X509_V_OK) return refusal(error, describe_error(error));
    if (!has_peer_name(leaf)) {
      return refusal(
          X509_V_ERR_CERT_REJECTED,
          "no name of \"" + printable_name(common_name_of(leaf)) + "\" matches -peer_names");
    }
    Judgement accepted;
    accepted.peer.is_node = true;
    return accepted;
  }

  Judgement judge_caller(X509* leaf, STACK_OF(X509) * others) const {
    const int error = of_clients.verify(leaf, others, Purpose::kClient, now()).error;
    if (error == X509_V_ERR_CERT_HAS_EXPIRED) return refusal(error, describe_error(error));
    if (error != X509_V_OK) {
      Judgement as_node = judge_node(leaf, others, Purpose::kClient);
      if (as_node.error == X509_V_OK) return as_node;
      return refusal(as_node.error, "not a user's (" +
                                        std::string(X509_verify_cert_error_string(error)) +
                                        "), and not a node's (" + as_node.why + ")");
    }
    Judgement accepted;
    accepted.peer.user = common_name_of(leaf);
    if (accepted.peer.user.empty() || accepted.peer.user != printable_name(accepted.peer.user)) {
      return refusal(X509_V_ERR_CERT_REJECTED, "its common name is not the name of a user");
    }
    return accepted;
  }
};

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

/// Returns when the first of its authorities expires.
Result<int64_t> check_own_identity(const Files& files, const std::string& name, const Trust& trust,
                                   const Identity& identity) {
  const std::string start = "does not make a node: ";
  if (trust.of_clients.verify(identity, Purpose::kAny, trust.now()).error == X509_V_OK) {
    return files.error(name, start + "client-ca.crt covers it. Clients need their own authority");
  }
  Authorities::Verdict verdict;
  for (const Purpose purpose : {Purpose::kServer, Purpose::kClient}) {
    verdict = trust.of_nodes.verify(identity, purpose, trust.now());
    if (verdict.error != X509_V_OK) return files.error(name, start + describe_error(verdict.error));
  }
  if (!trust.has_peer_name(identity.leaf())) {
    return files.error(name, start + "none of its names matches -peer_names");
  }
  return verdict.issuers_valid_until;
}

Result<std::shared_ptr<const Trust>> read_trust(const Files& files,
                                                const CredentialOptions& options,
                                                const env::Clock& clock) {
  auto trust = std::make_shared<Trust>();
  trust->peer_names = options.peer_names;
  trust->clock = &clock;
  auto of_nodes = files.parse(kAuthorityFile, parse_certificates);
  if (!of_nodes) return of_nodes.status();
  trust->of_nodes = Authorities(std::move(*of_nodes));
  if (files.has(kClientAuthorityFile)) {
    auto of_clients = files.parse(kClientAuthorityFile, parse_certificates);
    if (!of_clients) return of_clients.status();
    trust->of_clients = Authorities(std::move(*of_clients));
  }
  return std::shared_ptr<const Trust>(std::move(trust));
}

Status read_secrets(const Files& files, Credentials& credentials) {
  auto keys = files.parse(kGossipKeysFile, parse_gossip_keys);
  if (!keys) return keys.status();
  credentials.gossip_keys = std::move(*keys);
  if (!files.has(kAdminTokenFile)) return Status::ok();
  auto tokens = files.parse(kAdminTokenFile, parse_tokens);
  if (!tokens) return tokens.status();
  for (const std::string& token : *tokens) {
    if (token.size() < kAdminTokenBytesMin) {
      return files.error(kAdminTokenFile, "has a token of fewer than 32 characters");
    }
  }
  credentials.admin_tokens = std::move(*tokens);
  return Status::ok();
}

Result<std::shared_ptr<const TlsContext>> make_tenant_server(
    const std::shared_ptr<const Trust>& trust, const Identity& identity, Authorities of_tenant) {
  TlsContext::Options options;
  options.is_server = options.needs_certificate = options.offers_http2 = true;
  options.identity = &identity;
  options.named_issuers = of_tenant.certificates();
  options.judge = [trust, tenant = std::move(of_tenant)](X509* leaf, STACK_OF(X509) * others) {
    const int error = tenant.verify(leaf, others, Purpose::kClient, trust->now()).error;
    if (error == X509_V_OK) return Judgement();
    Judgement as_node = trust->judge_node(leaf, others, Purpose::kClient);
    if (as_node.error == X509_V_OK) return as_node;
    return refusal(error, std::string("the store's client_ca does not cover it (") +
                              X509_verify_cert_error_string(error) + ")");
  };
  return TlsContext::make(options);
}

Status make_contexts(const std::shared_ptr<const Trust>& trust, const Identity& identity,
                     Credentials& credentials) {
  TlsContext::Options options;
  const auto make = [&options](std::shared_ptr<const TlsContext>& context) {
    auto made = TlsContext::make(options);
    if (made) context = std::move(*made);
    return made.status();
  };
  credentials.tenant_server = [trust, identity](Authorities of_tenant) {
    return make_tenant_server(trust, identity, std::move(of_tenant));
  };
  options.identity = &identity;
  options.is_between_nodes = true;
  // Host names are not compared: any node may be reached under any address, and the protocol above
  // checks which node it is.
  options.judge = [trust](X509* leaf, STACK_OF(X509) * others) {
    return trust->judge_node(leaf, others, Purpose::kServer);
  };
  MR_RETURN_IF_ERROR(make(credentials.node_client));
  options.is_server = true;
  options.judge = [trust](X509* leaf, STACK_OF(X509) * others) {
    return trust->judge_node(leaf, others, Purpose::kClient);
  };
  MR_RETURN_IF_ERROR(make(credentials.raft_server));
  options.is_between_nodes = false;
  options.judge = [trust](X509* leaf, STACK_OF(X509) * others) {
    return trust->judge_caller(leaf, others);
  };
  const std::vector<Certificate>& of_clients = trust->of_clients.certificates();
  options.named_issuers = of_clients.empty() ? trust->of_nodes.certificates() : of_clients;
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
          kClientAuthorityFile, kGossipKeysFile,   kAdminTokenFile};
}

Result<std::shared_ptr<const Credentials>> make_credentials(const Files& files,
                                                            const CredentialOptions& options,
                                                            const env::Clock& clock) {
  const auto read = read_trust(files, options, clock);
  if (!read) return read.status();
  const Trust& trust = **read;
  auto credentials = std::make_shared<Credentials>();
  const int64_t now = trust.now();
  const bool is_given = files.has(kCertificateFile) || files.has(kKeyFile);
  const Result<Identity> identity =
      is_given ? operators_identity(files, now) : issued_identity(files, options.hosts, now);
  if (!identity) return identity.status();
  if (!is_given) credentials->issued_at = now;
  const std::string origin = is_given ? kCertificateFile : kAuthorityKeyFile;
  const Result<int64_t> authority_end = check_own_identity(files, origin, trust, *identity);
  if (!authority_end) return authority_end.status();
  MR_RETURN_IF_ERROR(read_secrets(files, *credentials));
  if (const Status made = make_contexts(*read, *identity, *credentials); !made) {
    return files.error(origin, made.message());
  }

  const std::string replace = "Replace " + files.path(origin);
  credentials->expiries.push_back({"node", replace, valid_until(identity->leaf())});
  if (*authority_end != INT64_MAX) {
    const std::string advice =
        is_given ? replace + " and ca.crt" : "Run multiraftctl security rotate";
    credentials->expiries.push_back({"authority", advice, *authority_end});
  }
  int64_t clients_end = 0;
  for (const Certificate& each : trust.of_clients.certificates()) {
    clients_end = std::max(clients_end, valid_until(each.get()));
  }
  if (clients_end != 0) {
    credentials->expiries.push_back(
        {"client_authority", "Add a new one to " + files.path(kClientAuthorityFile), clients_end});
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
