#include "client/access.h"

#include <algorithm>
#include <utility>

#include "client/endpoint.h"
#include "security/directory.h"

namespace multiraft::client {

size_t Access::address_count() const {
  size_t count = 0;
  for (const env::Address& endpoint : endpoints) count += names ? names->count(endpoint) : 1;
  return count;
}

bool Access::may_have_alternatives() const {
  if (endpoints.size() != 1) return !endpoints.empty();
  return names && is_host_name(endpoints[0].host) && endpoints[0].host != "localhost";
}

Result<Access> prepare_access(env::Environment& env, const Options& options) {
  const auto refuse = [](const char* why) { return Status(StatusCode::kInvalidArgument, why); };
  if (options.endpoints.empty()) return refuse("a client needs an endpoint");
  Access access;
  for (const std::string& text : options.endpoints) {
    auto address = parse_endpoint(text);
    if (!address) return address.status();
    access.endpoints.push_back(std::move(*address));
  }
  const std::string& id = options.cluster_id;
  if (id.starts_with('0') || id.find_first_not_of("0123456789") != std::string::npos) {
    return refuse("a cluster id is the number that `multiraftctl cluster status` shows");
  }
  access.cluster = std::make_shared<ClusterPin>(id, access.endpoints);
  access.nodes = std::make_shared<NodeMemory>();
  access.starts_at_random = options.starts_at_random;
  const auto any_has = [&options](std::string_view scheme) {
    return std::any_of(options.endpoints.begin(), options.endpoints.end(),
                       [scheme](const std::string& text) { return text.starts_with(scheme); });
  };
  const bool has_credentials = !options.ca_file.empty() || !options.token.empty() ||
                               !options.token_file.empty() || !options.cert_file.empty() ||
                               !options.key_file.empty();
  if (!has_credentials && !any_has(kHttpsScheme)) return access;
  if (any_has(kHttpScheme)) {
    return refuse(has_credentials ? "certificates and tokens need TLS: write https:// for http://"
                                  : "endpoints with http:// and https:// cannot be mixed");
  }
  if (options.token_file.empty() && !options.token.empty() && !security::is_token(options.token)) {
    return refuse("a token has only letters, digits and -._~+/=");
  }
  auto files = CredentialFiles::open(env, options);
  if (!files) return files.status();
  access.credentials = {std::move(*files), options.token};
  return access;
}

}  // namespace multiraft::client
