#pragma once
// Proves that groups serve, by a linearizable read of each. A recovery ends with this.

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// For each group, the nodes that have its state.
using GroupHolders = std::map<GroupId, std::vector<NodeId>>;

/// Calls `done` on the controller's executor with the groups that have served a read, after
/// `timeout_ns` at the latest. It wakes the groups that hibernate.
void find_serving(NodeContext& context, const GroupHolders& groups, int64_t timeout_ns,
                  Callback<void(std::set<GroupId>)> done);

}  // namespace multiraft::cluster
