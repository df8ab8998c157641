#include "service/requester.h"

#include "service/authorization.h"

namespace multiraft::service {

std::optional<registry::Requester> requester_of(const Caller& caller, auth::Role role) {
  if (!caller.credential) return std::nullopt;
  registry::Requester requester;
  requester.fingerprint = caller.credential->fingerprint;
  if (caller.user && caller.user->name != auth::kAdminName) {
    requester.user = caller.user->name;
    requester.token_id = caller.credential->token_id;
    // Some changes need an admin only for their effects. Any check on this node may have relied on
    // the highest role that it knows for the user, so the user must still have that one.
    const bool is_admin = !authorize_user(caller.user.get(), {auth::Role::kAdmin});
    requester.role = is_admin ? auth::Role::kAdmin : role;
  }
  if (requester.user.empty() && requester.fingerprint.empty()) return std::nullopt;
  return requester;
}

Error change_error(const Status& status) {
  return {status.code(), status.message(), {}, registry::is_denial(status) ? kForbidden : ""};
}

}  // namespace multiraft::service
