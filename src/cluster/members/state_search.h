#pragma once
// Finds the members of a group that have its state, so that a member without it can redirect
// clients although the group has no leader. Both functions run on the controller's executor.

#include <vector>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// `done` gets those of `nodes` that confirm their state within a few heartbeats.
void find_nodes_with_state(NodeContext& context, GroupId group, std::vector<NodeId> nodes,
                           Callback<void(std::vector<NodeId>)> done);

/// Responds to a StateQuery. The result is OK if the replica on this node can serve local reads.
void confirm_state(NodeContext& context, GroupId group, Callback<void(Status)> done);

}  // namespace multiraft::cluster
