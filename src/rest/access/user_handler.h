#pragma once
// Handles the requests below /v1/auth.

#include <functional>
#include <string>

#include "env/env.h"
#include "rest/routes/route.h"
#include "security/policy.h"
#include "service/administration.h"

namespace multiraft::rest {

/// One per worker, used on its thread.
class UserHandler {
 public:
  using Fail = std::function<void(http::Exchange&, const service::Error&, NodeId leader)>;

  /// The references must outlive it. `policy` is null on a node without security.
  UserHandler(service::Administration& admin, env::Environment& env, const security::Policy* policy,
              Fail fail)
      : admin_(admin), env_(env), policy_(policy), fail_(std::move(fail)) {}

  void whoami(Call& call);
  void list_users(Call& call);
  void show_user(Call& call);
  void put_user(Call& call);
  void delete_user(Call& call);
  void list_tokens(Call& call);
  void create_token(Call& call);
  void restore_token(Call& call);
  void revoke_token(Call& call);

 private:
  /// Decodes the name in the path. If no user can have it, answers and returns false.
  static bool take_name(Call& call, std::string& name);
  /// `then` fills the response after the change has succeeded.
  void change(Call& call, service::Change change, Callback<void(http::Exchange&)> then);
  /// Answers with what `text_of` makes of the user in the path.
  void describe(Call& call, std::string (*text_of)(const auth::User&));

  service::Administration& admin_;
  env::Environment& env_;
  const security::Policy* const policy_;
  const Fail fail_;
};

}  // namespace multiraft::rest
