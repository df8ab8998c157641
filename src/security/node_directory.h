#pragma once
// Writes the security directory of one node: its own certificate and key, the CA certificates, the
// gossip keys and the hash of the admin token. It contains no CA key and no token.

#include <cstdint>
#include <string>
#include <vector>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::security {

struct NodeDirectoryRequest {
  std::string directory;  ///< It must be missing, empty, or a node directory.
  /// Names and addresses besides those of loopback. Empty: those of the present certificate.
  std::vector<std::string> hosts;
  int64_t days = 0;
};

struct NodeDirectory {
  /// The next two are empty if there is no ca.key. The operator then provides tls.crt and tls.key.
  std::vector<std::string> hosts;
  std::string expires;
  /// The former files did not trust the CA that is used now, so a rotation step was left out, or
  /// they belonged to another cluster.
  bool has_skipped_step = false;
};

/// Creates or updates a node directory from `admin_directory`, and renews its certificate. The node
/// keeps its key unless the CA has changed. After an interruption, call it again.
Result<NodeDirectory> write_node_directory(env::Environment& env,
                                           const std::string& admin_directory,
                                           const NodeDirectoryRequest& request);

}  // namespace multiraft::security
