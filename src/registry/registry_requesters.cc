// Checks the user who asks for a change. The node that proposes it has done so too, but against a
// copy that may be old.

#include <algorithm>
#include <string>

#include "auth/authorizer.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

/// Explains why the requester may not make the change. Empty if it may.
std::string objection_to(const Requester& requester, const RegistryView& view) {
  if (view.keys()->is_revoked(requester.fingerprint)) return "the certificate is revoked";
  if (requester.user.empty() || requester.user == auth::kAdminName) return {};
  const auto user = view.users()->find(requester.user);
  if (!user) return "the user was removed";
  const auto is_presented = [&requester](const auth::Token& token) {
    return auth::id_of(token.hash) == requester.token_id;
  };
  if (requester.token_id && std::ranges::none_of(user->tokens, is_presented)) {
    return "the token is revoked";
  }
  if (requester.role == auth::Role::kReader) return {};
  if (!auth::missing_role(user->grants, {requester.role})) return {};
  return "the user no longer has the role " + std::string(auth::name_of(requester.role));
}

}  // namespace

RegistryOutcome Registry::run(const CheckedCommand& c) {
  if (const std::string why = objection_to(c.requester, *view_); !why.empty()) {
    return refuse(RegistryCode::kDenied, why);
  }
  const Result<RegistryCommand> command = decode_command(c.command);
  return command ? apply(*command, index_) : invalid(command.status().message());
}

}  // namespace multiraft::registry
