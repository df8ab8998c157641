#pragma once
// The routes about users, tokens and revoked certificates.

#include <string>
#include <string_view>
#include <utility>

#include "client/api/call.h"
#include "responses/access.h"

namespace multiraft::client_api {

inline Call<responses::Identity> get_identity() {
  return {make_request("GET", "/v1/auth/whoami"), {"an identity"}};
}

inline Call<responses::Users> list_users() {
  return {make_request("GET", "/v1/auth/users"), {"a list of users", "users"}};
}
inline Call<responses::User> get_user(std::string_view user) {
  return {make_request("GET", "/v1/auth/users" + segment(user)), {"a user", "grants"}};
}
inline Call<responses::User> put_user(std::string_view user, const json::value& body) {
  return {make_request("PUT", "/v1/auth/users" + segment(user), body)};
}
inline Call<> delete_user(std::string_view user) {
  return {make_request("DELETE", "/v1/auth/users" + segment(user))};
}

inline Call<responses::Tokens> list_tokens(std::string_view user) {
  return {make_request("GET", "/v1/auth/users" + segment(user) + "/tokens"),
          {"a list of tokens", "tokens"}};
}
inline Call<responses::CreatedToken> create_token(std::string_view user, const json::value& body) {
  return {make_request("POST", "/v1/auth/users" + segment(user) + "/tokens", body)};
}
inline Call<> revoke_token(std::string_view user, std::string_view id) {
  return {make_request("DELETE", "/v1/auth/users" + segment(user) + "/tokens" + segment(id))};
}

inline Call<responses::Revocations> list_revocations() {
  return {make_request("GET", "/v1/auth/revocations"), {"a list of revocations", "revocations"}};
}
inline Call<> revoke_certificate(std::string_view fingerprint, const json::value& body) {
  return {make_request("PUT", "/v1/auth/revocations" + segment(fingerprint), body)};
}
inline Call<> reinstate_certificate(std::string_view fingerprint) {
  return {make_request("DELETE", "/v1/auth/revocations" + segment(fingerprint))};
}

}  // namespace multiraft::client_api
