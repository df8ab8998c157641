#pragma once
// Parses addresses of servers, as users type them and as redirects contain them.

#include <string>
#include <string_view>

#include "env/network.h"
#include "multiraft/status.h"

namespace multiraft::client {

inline constexpr std::string_view kHttpScheme = "http://";
inline constexpr std::string_view kHttpsScheme = "https://";

/// Accepts "HOST:PORT", ":PORT", "http[s]://HOST:PORT" and "http[s]://HOST:PORT/". kInvalidArgument
/// says what is wrong, in words for the command line.
Result<env::Address> parse_endpoint(std::string_view text);

/// The parsed value of a Location field.
struct Location {
  env::Address address;
  std::string target;
  bool is_https = false;
};
Result<Location> parse_location(std::string_view text);

}  // namespace multiraft::client
