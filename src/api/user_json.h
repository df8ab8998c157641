#pragma once
// The JSON of users, grants and tokens. Parsers return what is wrong, or an empty string.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "auth/user_table.h"
#include "responses/access.h"

namespace multiraft::api {

/// Ten years.
inline constexpr uint64_t kTokenTtlSecondsMax = 315'360'000;

/// {"grants":[...]}. Each grant is valid afterwards.
std::string parse_user_body(std::string_view body, std::vector<auth::Grant>& grants);
/// {"ttl":3600}, {} or no body. `ttl_seconds` is 0 if the token does not expire.
std::string parse_new_token_body(std::string_view body, uint64_t& ttl_seconds);
/// {"sha256":"...","created_at":"...","expires_at":"..."}; the last one is optional.
std::string parse_stored_token_body(std::string_view body, auth::Token& token);
/// {"note":"..."}, {} or no body.
std::string parse_revocation_body(std::string_view body, std::string& note);

/// They have the form that parse_user_body() reads.
std::vector<responses::Grant> grants_response(const std::vector<auth::Grant>& grants);
responses::User user_response(const auth::User& user);
responses::Token token_response(const auth::Token& token);

}  // namespace multiraft::api
