#pragma once
// Finds out which nodes are alive right now. Raft's own knowledge may be an election timeout old,
// which is too old for removing a voter.

#include <vector>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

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

}  // namespace multiraft::cluster
