#include "client/access.h"

#include <algorithm>
#include <utility>

#include "client/endpoint.h"
#include "security/client_network.h"
#include "security/directory.h"

namespace multiraft::client {

Result<Access> prepare_access(env::Environment& env, const Options& options) {
  const auto refuse = [](const char* why) { return Status(StatusCode::kInvalidArgument, why); };
  if (options.endpoints.empty()) return refuse("a client needs an endpoint");
  Access access;
  for (const std::string& text : options.endpoints) {
    auto address = parse_endpoint(text);
    if (!address) return address.status();
    access.endpoints.push_back(std::move(*address));
  }
  const auto any_has = [&options](std::string_view scheme) {
    return std::any_of(options.endpoints.begin(), options.endpoints.end(),
                       [scheme](const std::string& text) { return text.starts_with(scheme); });
  };
  const bool has_credentials = !options.ca_file.empty() || !options.token.empty() ||
                               !options.cert_file.empty() || !options.key_file.empty();
  if (!has_credentials && !any_has(kHttpsScheme)) return access;
  if (any_has(kHttpScheme)) {
    return refuse(has_credentials ? "certificates and tokens need TLS: write https:// for http://"
                                  : "endpoints with http:// and https:// cannot be mixed");
  }
  if (!options.token.empty() && !security::is_token(options.token)) {
    return refuse("a token has only letters, digits and -._~+/=");
  }
  auto tls =
      security::make_client_network(env, {options.ca_file, options.cert_file, options.key_file});
  if (!tls) return tls.status();
  access.credentials = {std::move(*tls), options.token};
  return access;
}

}  // namespace multiraft::client
