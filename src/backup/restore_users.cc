// The part of Restorer that brings back users, the hashes of their tokens, and revocations.

#include <absl/time/time.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>

#include "backup/answers.h"
#include "backup/restore.h"
#include "base/base64.h"
#include "base/returned_rights.h"

namespace multiraft::backup {
namespace {

std::string user_body(const auth::User& user) {
  boost::json::array grants;
  for (const auth::Grant& grant : user.grants) {
    boost::json::object object{{"role", std::string(auth::name_of(grant.role))}};
    if (auth::is_for_keys(grant.role)) {
      object["group"] = auth::group_text(grant);
      object["prefix_base64"] = encode_base64(grant.prefix);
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

bool is_secure(RetryingClient& cluster) {
  const auto response = cluster.call({"GET", "/v1/auth/whoami", {}, {}, {}});
  return response && response->status == 200 &&
         response->body.find("\"security\":\"off\"") == std::string::npos;
}

}  // namespace

Status Restorer::restore_revocations(const registry::RegistryView& former) {
  if (is_part()) {
    if (stores_.empty() || !is_secure(client_)) return Status::ok();
    options_.warn(
        "a restored store has the client_ca of the backup, and a partial restore does not include "
        "revocations. Check both with multiraftctl group show and security revocations");
    return Status::ok();
  }
  for (const auto* list : {&former.keys()->revoked, &former.keys()->pending}) {
    for (const registry::Revocation& each : *list) {
      const auto response =
          client_.call({"PUT",
                        "/v1/auth/revocations/" + each.fingerprint,
                        {},
                        boost::json::serialize(boost::json::object{{"note", each.note}}),
                        "application/json"});
      if (!response) return response.status();
      if (response->status / 100 == 2) continue;
      if (response->status != 409) return problem_of(*response);
      // For example, a node of the new cluster uses this key. That must not cost the data.
      options_.warn("the key " + each.fingerprint +
                    " is no longer revoked: " + problem_of(*response).message());
    }
  }
  if (!former.users()->users().empty() || is_secure(client_)) {
    options_.warn(returned_rights_warning("after the backup was taken"));
  }
  return Status::ok();
}

Status Restorer::set_users(const auth::UserTable& users) {
  for (const auto& user : users.users()) {
    options_.progress("restoring the user " + user->name);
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
