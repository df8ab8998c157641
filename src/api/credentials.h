#pragma once
// Parses the Authorization field: Bearer (RFC 6750) and Basic (RFC 7617).

#include <optional>
#include <string>
#include <string_view>

namespace multiraft::api {

struct Credentials {
  std::optional<std::string> user;  ///< Only Basic names one.
  std::string token;                ///< Not empty.
};

/// nullopt for another scheme, and for a value that is malformed or far longer than any token.
std::optional<Credentials> parse_authorization(std::string_view value);

}  // namespace multiraft::api
