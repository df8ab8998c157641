#pragma once
// Finds out which nodes are alive right now. Raft's own knowledge may be an election timeout old,
// which is too old for removing a voter.

#include <vector>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// All nodes of the registry, ascending.
std::vector<NodeId> registered_nodes(const registry::RegistryView& view);
/// The nodes of these replicas, in the same order.
std::vector<NodeId> nodes_of(const std::vector<ReplicaId>& replicas);

/// How long a roll call waits for an answer.
enum class Patience {
  kHeartbeats,  ///< A few heartbeats. Enough for a caller that asks again later.
  kElection,    ///< One timeout: for an operator's request, which a short stall must not decide.
};

/// Asks all of `nodes` except this one. `done` gets, sorted, this node and those that answered
/// after this call. It is called when all have answered or the patience ends, on the controller's
/// executor. An answer only counts if the node has the registered state directory.
void call_roll(NodeContext& context, std::vector<NodeId> nodes, Patience patience,
               Callback<void(std::vector<NodeId>)> done);

/// Finds out whether any of the nodes, which may include this one, knows a leader of the group that
/// a quorum has just confirmed. Other nodes deny it if this one is that leader.
void ask_if_led(NodeContext& context, const std::vector<NodeId>& nodes, GroupId group,
                Callback<void(bool)> done);

}  // namespace multiraft::cluster
