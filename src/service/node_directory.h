#pragma once
// Lists all nodes of the cluster. The registry says which nodes belong to it; gossip and
// connections say how they are.

#include <vector>

#include "env/clock.h"
#include "nodes/node_table.h"
#include "registry/view.h"
#include "service/service.h"

namespace multiraft::service {

/// True if the node is known not to answer, so that clients should not be sent there.
bool is_gone(nodes::NodeTable& table, NodeId node, env::MonotonicTime now);

/// Sorted by id, without their groups. Also lists nodes that only gossip knows, because this node
/// may have lost contact to the registry.
std::vector<NodeInfo> list_known_nodes(const registry::RegistryView& view, nodes::NodeTable& table,
                                       NodeId self, env::MonotonicTime now);

/// Like is_gone(), but without gossip the silence of the node's connections decides.
bool is_dead(nodes::NodeTable& table, NodeId node, env::MonotonicTime now);

}  // namespace multiraft::service
