#pragma once
// How a client reaches its servers and proves who it is.

#include <memory>
#include <string>
#include <vector>

#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::client {

struct Credentials {
  /// The network that connects by TLS. Null: plain HTTP on the network of the environment.
  std::shared_ptr<env::Network> tls;
  std::string token;  ///< For `Authorization: Bearer`; empty: none.
};

struct Access {
  std::vector<env::Address> endpoints;
  Credentials credentials;
};

/// Parses the endpoints and reads the files. `env` must outlive the result. kInvalidArgument says
/// what is wrong.
Result<Access> prepare_access(env::Environment& env, const Options& options);

/// Like Client::create(), on the network of `env`, which must outlive the client. It takes only the
/// time limits from `options`.
std::unique_ptr<Client> make_client(env::Environment& env, Access access, const Options& options);

}  // namespace multiraft::client
