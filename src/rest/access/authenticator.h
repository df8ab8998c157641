#pragma once
// Finds out who has sent a request, from this node's own copy of the users.

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "api/problem.h"
#include "auth/user_table.h"
#include "env/peer.h"
#include "security/policy.h"
#include "service/administration.h"

namespace multiraft::rest {

/// What a request and its connection say about the sender.
struct Claim {
  const env::Peer& peer;
  std::string_view authorization;
  std::string_view on_behalf_of;  ///< The field Multiraft-User.
};

struct Identity {
  std::shared_ptr<const auth::User> user = nullptr;
  std::optional<api::Problem> problem = std::nullopt;
  bool is_unrestricted = false;  ///< A node, or a client that needs no credentials.
  std::optional<uint64_t> token_id = std::nullopt;  ///< For the audit log.
};

/// One per worker, used on its thread. A wrong token costs one hash and one lookup.
class Authenticator {
 public:
  /// Both must outlive it.
  Authenticator(const security::Policy& policy, const service::Administration& administration)
      : policy_(policy), administration_(administration) {}

  /// An Authorization field counts before a certificate.
  Identity identify(const Claim& claim) const;

 private:
  Identity by_token(std::string_view authorization) const;
  Identity by_name(std::string_view name) const;
  /// Null while this node's copy may have users, grants or tokens that were withdrawn.
  service::Users current_users() const;

  const security::Policy& policy_;
  const service::Administration& administration_;
  const std::shared_ptr<const auth::User> admin_ = std::make_shared<const auth::User>(
      auth::User{std::string(auth::kAdminName), {{auth::Role::kAdmin}}});
};

}  // namespace multiraft::rest
