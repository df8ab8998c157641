#pragma once
// Brings back a cluster that has lost nodes for good, because an operator asks for it
// (docs/adr/0025-unsafe-recovery.md, docs/adr/0037-one-recovery.md).

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "cluster/common/node_context.h"
#include "cluster/recovery/rebuild_plan.h"
#include "cluster/recovery/recovery_plan.h"

namespace multiraft::cluster {

class Remnants;

struct RecoveryRequest {
  std::vector<NodeId> lost;  ///< In any order. They will never come back, says the operator.
  bool dry_run = false;      ///< Only the plan.
  int64_t wait_ns = 0;       ///< For the end of the recovery.
  /// The lost nodes leave the cluster, and explicit groups without a copy are deleted. Otherwise
  /// the nodes keep their places, and are filled again if they return.
  bool remove_lost = false;
  /// It continues an incomplete recovery, so it waits for the groups even if nothing is left to do.
  bool resume = false;
  std::optional<registry::Requester> requester = {};  ///< See NodeContext::propose_for().
};

struct RecoveryResult {
  /// kConflict with a reason: "quorum_holds" if no group needs it, "node_is_live" and
  /// "node_is_silent" if a node contradicts the operator. kUnavailable with "registry_lost": group
  /// 0 has no leader, and the loss of the named nodes does not explain that.
  Status status;
  std::string_view reason = {};
  RecoveryPlan plan;
  std::vector<GroupId> led;  ///< Groups that are known to serve, ascending.
};

struct RebuildResult {
  Status status;  ///< kUnavailable: group 0 has no leader.
  RebuildPlan plan;
  std::vector<NodeId> silent;  ///< Nodes whose replicas could not be asked about, ascending.
};

/// Creates group 0 again on this node; see RegistryRestore::start_now().
using RestoreNow = std::function<void(const std::vector<NodeId>& lost, Callback<void(Status)>)>;

// -- On the controller's executor.

/// The recovery is complete when every group that has a copy has served a linearizable read.
void begin_recovery(NodeContext& context, Remnants& remnants, RestoreNow restore,
                    RecoveryRequest request, Callback<void(RecoveryResult)> done);
/// Enters in the registry what the replicas of all nodes know and it lacks. If all nodes answer,
/// keys without a range get one, which is empty unless a node has a former copy of them.
void begin_rebuild(NodeContext& context, Remnants& remnants, bool dry_run,
                   const std::optional<registry::Requester>& requester,
                   Callback<void(RebuildResult)> done);

}  // namespace multiraft::cluster
