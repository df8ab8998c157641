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

/// `lost` and `live` ascend. Unless it is a dry run, the view is up to date when `done` gets ok. On
/// the controller's executor; `context` and `restore_here` must outlive it.
void recover_registry(NodeContext& context, const RestoreNow& restore_here,
                      std::vector<NodeId> lost, std::vector<NodeId> live, bool dry_run,
                      Callback<void(RegistryRecoveryResult)> done);

/// "node 2", or "nodes 2, 3".
std::string nodes_text(const std::vector<NodeId>& nodes);
/// The refusal while nodes do not answer that are not named as lost.
Status silence_of(const std::vector<NodeId>& nodes);

}  // namespace multiraft::cluster
