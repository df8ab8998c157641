#pragma once
// The first step of an operator's recovery: makes sure that group 0 works, and has the survivor
// with its newest log create it again if its majority is among the lost nodes.

#include <string_view>
#include <vector>

#include "cluster/common/node_context.h"
#include "cluster/recovery/group_recovery.h"

namespace multiraft::cluster {

struct RegistryRecoveryResult {
  Status status;
  std::string_view reason = {};  ///< See RecoveryResult.
  NodeId survivor = {};          ///< 0: group 0 has a leader without this.
};

/// `request.lost` and `live` ascend. Unless it is a dry run, the view is up to date when `done`
/// gets ok. On the controller's executor; the references must be valid while `done` exists.
void recover_registry(NodeContext& context, const RestoreNow& restore_here,
                      const RecoveryRequest& request, std::vector<NodeId> live,
                      Callback<void(RegistryRecoveryResult)> done);

/// "node 2", or "nodes 2, 3".
std::string nodes_text(const std::vector<NodeId>& nodes);
/// The refusal while nodes do not answer that are not named as lost.
Status silence_of(const std::vector<NodeId>& nodes);

}  // namespace multiraft::cluster
