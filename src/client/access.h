#pragma once
// How a client reaches its servers and proves who it is.

#include <memory>
#include <string>
#include <vector>

#include "client/cluster_pin.h"
#include "client/credential_files.h"
#include "client/host_names.h"
#include "client/node_memory.h"
#include "env/env.h"
#include "multiraft/client.h"

namespace multiraft::client {

struct Credentials {
  std::shared_ptr<CredentialFiles> files;  ///< Null: plain HTTP on the network of the environment.
  std::string token;  ///< For `Authorization: Bearer`, unless a file has one. Empty: none.
};

/// Its copies share their credentials, their cluster, their names and what they know of nodes.
struct Access {
  std::vector<env::Address> endpoints;
  Credentials credentials{};
  std::shared_ptr<ClusterPin>
      cluster{};                  ///< Null: each client keeps the first one that it reaches.
  bool starts_at_random = false;  ///< As in Options.
  /// Null: the network resolves a name, and all its addresses count as one endpoint.
  std::shared_ptr<HostNames> names{};
  /// Asks a node for its release before the first write, even if the write needs no cluster time.
  bool checks_release = false;
  std::shared_ptr<NodeMemory>
      nodes{};  ///< Null: each client remembers only what it has met itself.

  /// The addresses of the endpoints, as far as they have been looked up.
  size_t address_count() const;
  /// False if the endpoints cannot lead to more than one machine.
  bool may_have_alternatives() const;
};

/// Parses the endpoints and reads the files. `env` must outlive the result. kInvalidArgument says
/// what is wrong.
Result<Access> prepare_access(env::Environment& env, const Options& options);

/// Like Client::create(), on the network of `env`, which must outlive the client. It takes only the
/// time limits from `options`.
std::unique_ptr<Client> make_client(env::Environment& env, Access access, const Options& options);

}  // namespace multiraft::client
