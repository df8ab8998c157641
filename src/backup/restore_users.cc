// The part of Restorer that brings back users and the hashes of their tokens.

#include <absl/strings/escaping.h>
#include <absl/time/time.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "backup/restore.h"

namespace multiraft::backup {
namespace {

std::string user_body(const auth::User& user) {
  boost::json::array grants;
  for (const auth::Grant& grant : user.grants) {
    boost::json::object object{{"role", std::string(auth::name_of(grant.role))}};
    if (auth::is_for_keys(grant.role)) {
      object["group"] = auth::group_text(grant);
      object["prefix_base64"] = absl::Base64Escape(grant.prefix);
    }
    grants.push_back(std::move(object));
  }
  return boost::json::serialize(boost::json::object{{"grants", std::move(grants)}});
}

std::string token_body(const auth::Token& token) {
  const auto text_of = [](uint64_t unix_ms) {
    return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ",
                            absl::FromUnixMillis(static_cast<int64_t>(unix_ms)),
                            absl::UTCTimeZone());
  };
  boost::json::object body{{"sha256", auth::to_hex(token.hash)},
                           {"created_at", text_of(token.created_ms)}};
  if (token.expires_ms != 0) body["expires_at"] = text_of(token.expires_ms);
  return boost::json::serialize(body);
}

}  // namespace

Status Restorer::set_users(const auth::UserTable& users) {
  for (const auto& user : users.users()) {
    options_.progress("brings back the user " + user->name);
    const std::string path = "/v1/auth/users/" + user->name;
    MR_RETURN_IF_ERROR(call(path, user_body(*user), "PUT"));
    for (const auth::Token& token : user->tokens) {
      if (token.has_expired(now_ms())) continue;
      const std::string id = auth::id_text(auth::id_of(token.hash));
      MR_RETURN_IF_ERROR(call(path + "/tokens/" + id, token_body(token), "PUT"));
    }
  }
  return Status::ok();
}

}  // namespace multiraft::backup
