#pragma once
// TLS for a program that is not a node.

#include <functional>
#include <memory>
#include <string>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::security {

/// Paths of PEM files.
struct ClientFiles {
  std::string authorities;  ///< Empty: those of the system.
  std::string certificate;  ///< Empty: none.
  std::string key;
};

/// Returns the content of the file with this path.
using ReadClientFile = std::function<Result<std::string>(const std::string& path)>;

/// A network that only connects, by TLS on the network of `env`. A server's certificate must have
/// the host of its address. `env` must outlive it. kInvalidArgument names a file and its fault.
/// Without `read`, the files are read from the file system of `env`.
Result<std::shared_ptr<env::Network>> make_client_network(env::Environment& env,
                                                          const ClientFiles& files,
                                                          ReadClientFile read = nullptr);

}  // namespace multiraft::security
