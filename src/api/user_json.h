#pragma once
// The JSON of users, grants and tokens. Parsers return what is wrong, or an empty string.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "auth/user_table.h"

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

/// A JSON array, in the form that parse_user_body() reads.
std::string grants_text(const std::vector<auth::Grant>& grants);
/// An object with the name, the grants and the number of tokens.
std::string user_text(const auth::User& user);
/// An object with the id and the times; and with `secret`, unless that is empty.
std::string token_text(const auth::Token& token, std::string_view secret = {});
/// An object with the fingerprint, the note and the state.
std::string revocation_text(std::string_view fingerprint, std::string_view note, bool is_pending);

}  // namespace multiraft::api
