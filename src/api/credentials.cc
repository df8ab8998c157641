#include "api/credentials.h"

#include <absl/strings/match.h>

#include "api/text.h"
#include "base/base64.h"

namespace multiraft::api {
namespace {

constexpr size_t kAuthorizationBytesMax = 1024;

}  // namespace

std::optional<Credentials> parse_authorization(std::string_view value) {
  const size_t blank = value.find(' ');
  const size_t begin = value.find_first_not_of(' ', blank);
  if (begin == std::string_view::npos || value.size() > kAuthorizationBytesMax) return std::nullopt;
  const absl::string_view scheme(value.data(), blank);
  value.remove_prefix(begin);
  if (absl::EqualsIgnoreCase(scheme, "Bearer")) return Credentials{{}, std::string(value)};
  if (!absl::EqualsIgnoreCase(scheme, "Basic")) return std::nullopt;
  const std::string pair = decode_base64(value).value_or("");
  const size_t colon = pair.find(':');
  if (colon == std::string::npos || colon + 1 == pair.size()) return std::nullopt;
  return Credentials{pair.substr(0, colon), pair.substr(colon + 1)};
}

}  // namespace multiraft::api
