#pragma once
// Connects a node with its security directory, in the same way for the server and the library.

#include "node/node.h"
#include "security/node_security.h"

namespace multiraft::node {

/// Does nothing if security is off. `node_security` must outlive the node.
void connect_security(security::NodeSecurity& node_security, NodeOptions& options);

}  // namespace multiraft::node
