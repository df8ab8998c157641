#pragma once
// Cluster version 1 has no command for recovering a group, and lost nodes keep it from rising.

#include <vector>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// Registers the next version on behalf of nodes that an operator has given up, and calls `done`
/// when the cluster has it. That is safe, because such a node could only return with a newer
/// binary. On the controller's executor.
void leave_first_version(NodeContext& context, const std::vector<NodeId>& lost,
                         Callback<void(Status)> done);

}  // namespace multiraft::cluster
