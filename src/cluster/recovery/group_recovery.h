#pragma once
// Recovers groups that have lost their majority for good, because an operator asks for it
// (docs/adr/0025-unsafe-recovery.md).

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "cluster/common/node_context.h"
#include "cluster/members/admin_operations.h"
#include "cluster/recovery/rebuild_plan.h"
#include "cluster/recovery/recovery_plan.h"

namespace multiraft::cluster {

struct RecoveryRequest {
  std::vector<NodeId> lost;  ///< In any order. They will never come back, says the operator.
  bool dry_run = false;      ///< Only the plan.
  int64_t wait_ns = 0;       ///< For the leaders of the recovered groups.
};

struct RecoveryResult {
  /// kConflict with a reason: "quorum_holds" if no group needs it, "node_is_live" and
  /// "node_is_silent" if a node contradicts the operator. kUnavailable with "registry_lost": group
  /// 0 has no leader, and has to be recovered first.
  Status status;
  std::string_view reason = {};
  RecoveryPlan plan;
  std::vector<GroupId> led;  ///< Recovered groups that have leaders already, ascending.
};

struct RebuildResult {
  Status status;  ///< kUnavailable: group 0 has no leader.
  RebuildPlan plan;
  std::vector<NodeId> silent;  ///< Nodes whose replicas could not be asked about, ascending.
};

/// On the controller's executor; answers are posted to the executor given with the request.
class GroupRecovery {
 public:
  /// `leaders` waits for those of the recovered groups.
  GroupRecovery(NodeContext& context, AdminOperations& leaders)
      : context_(context), leaders_(leaders) {}

  void begin(RecoveryRequest request, env::Executor& reply_on, Callback<void(RecoveryResult)> done);
  /// Enters in the registry what the replicas of all nodes know and it lacks.
  void rebuild_registry(bool dry_run, env::Executor& reply_on, Callback<void(RebuildResult)> done);

 private:
  struct Recovery {
    RecoveryRequest request;
    env::MonotonicTime deadline;
    env::Executor* reply_on = nullptr;
    Callback<void(RecoveryResult)> done;
    RecoveryResult result;
    size_t next = 0;  ///< Group of the plan.
    bool is_registry_checked = false;

    void finish();
    void refuse(Status status, std::string_view reason);
  };
  using RecoveryPtr = std::shared_ptr<Recovery>;

  void ask(const RecoveryPtr& recovery);
  void judge(const RecoveryPtr& recovery, const std::vector<NodeId>& answered,
             const std::vector<ReplicaReport>& reports);
  void propose(const RecoveryPtr& recovery);
  void await_leaders(const RecoveryPtr& recovery);

  NodeContext& context_;
  AdminOperations& leaders_;
};

}  // namespace multiraft::cluster
