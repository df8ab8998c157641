#include "rest/access/authenticator.h"

#include <utility>

#include "api/credentials.h"

namespace multiraft::rest {
namespace {

Identity unknown_sender(std::string detail) {
  return {nullptr, api::unauthenticated(std::move(detail))};
}

/// Not 401, because clients would take that for the end of their token.
Identity users_not_known(const security::Policy& policy) {
  const service::Error error{
      StatusCode::kUnavailable,
      policy.freshness() == security::Freshness::kBehind
          ? "this node's copy of the registry is behind, or the node is partitioned, so it cannot "
            "check credentials: use another node. To examine this one, send it the admin token or "
            "its own certificate"
          : "this node has not caught up with the users of the cluster yet: try again. If group 0 "
            "has lost its majority, use the admin token, or the certificate of a node",
      {}};
  return {nullptr, api::status_problem(error, NodeId(), true)};
}

/// The registry revokes no key that a member uses, so a node's own key stays valid while the node
/// is behind. It is the only credential of an operator on a machine with a node directory.
bool has_irrevocable_key(const env::Peer& peer, const security::Policy& policy) {
  return peer.is_node && !policy.check_revocable(peer.fingerprint).is_ok();
}

}  // namespace

Identity Authenticator::identify(const Claim& claim) const {
  const env::Peer& peer = claim.peer;
  // The certificate may have been revoked by a change that this node lacks. If group 0 stays
  // unreachable after a start, the nodes must still get in, so that they can recover it.
  if (claim.authorization.empty() && !peer.fingerprint.empty()) {
    const security::Freshness freshness = policy_.freshness();
    if (freshness == security::Freshness::kStarting ||
        (freshness == security::Freshness::kIsolated && !peer.is_node) ||
        (freshness == security::Freshness::kBehind && !has_irrevocable_key(peer, policy_))) {
      return users_not_known(policy_);
    }
  }
  if (claim.authorization.empty() && peer.is_node) {
    return claim.on_behalf_of.empty() ? Identity{.is_unrestricted = true}
                                      : by_name(claim.on_behalf_of);
  }
  if (claim.authorization.empty() && peer.user.empty()) {
    if (policy_.mode() == security::Mode::kPermissive) return {.is_unrestricted = true};
    return unknown_sender(
        "this request needs credentials: a token in \"Authorization: Bearer TOKEN\", or a client "
        "certificate");
  }
  Identity identity =
      claim.authorization.empty() ? by_name(peer.user) : by_token(claim.authorization);
  if (!identity.problem && !claim.on_behalf_of.empty()) {
    identity.problem = api::forbidden("only a node may send the Multiraft-User header");
  }
  return identity;
}

Identity Authenticator::by_token(std::string_view authorization) const {
  const std::optional<api::Credentials> credentials = api::parse_authorization(authorization);
  if (!credentials) {
    return unknown_sender(
        "the Authorization header must be \"Bearer TOKEN\", or Basic with the name of a user and a "
        "token as the password");
  }
  const std::string hash = auth::hash_of(credentials->token);
  std::shared_ptr<const auth::User> user = admin_;
  if (!policy_.is_admin_token(credentials->token)) {
    const service::Users users = current_users();
    if (!users) return users_not_known(policy_);
    user = users->owner_of(hash, administration_.unix_ms());
  }
  if (user && (!credentials->user || *credentials->user == user->name)) {
    return {.user = std::move(user), .token_id = auth::id_of(hash)};
  }
  if (!user && !administration_.has_caught_up()) return users_not_known(policy_);
  Identity refused = unknown_sender(
      "the token is unknown, revoked, expired or that of another user; an admin can create one "
      "with multiraftctl token create");
  // Anything else may be a password, which could be guessed from a part of its hash.
  if (credentials->token.starts_with(auth::kTokenPrefix)) refused.token_id = auth::id_of(hash);
  return refused;
}

service::Users Authenticator::current_users() const {
  const bool is_confirmed = policy_.freshness() == security::Freshness::kConfirmed;
  return is_confirmed ? administration_.known_users() : nullptr;
}

Identity Authenticator::by_name(std::string_view name) const {
  if (name == auth::kAdminName) return {admin_};
  const service::Users users = current_users();
  if (!users) return users_not_known(policy_);
  if (std::shared_ptr<const auth::User> user = users->find(name)) return {std::move(user)};
  if (!administration_.has_caught_up()) return users_not_known(policy_);
  return unknown_sender(
      "the user that the credentials name does not exist; an admin can add it with multiraftctl "
      "user set");
}

}  // namespace multiraft::rest
