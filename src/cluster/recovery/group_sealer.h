#pragma once
// Recovers group 1 from half of its voters without losing a write, although the other half may be
// alive (docs/adr/0037-one-recovery.md#an-empty-group-1).
//
// A sealed replica never takes part in its group again, even after a restart. Once every majority
// includes a sealed replica, nothing more can be committed, and the newest sealed log has every
// committed entry. A seal cannot be undone, so each node that has one completes the recovery.

#include <cstdint>
#include <memory>
#include <vector>

#include "base/checked_state.h"
#include "base/task.h"
#include "cluster/common/node_context.h"
#include "cluster/common/node_files.h"
#include "cluster/members/replica_reconciler.h"
#include "cluster/recovery/replica_reports.h"

namespace multiraft::cluster {

/// On the controller's executor.
class GroupSealer {
 public:
  GroupSealer(NodeContext& context, NodeFiles& files, const ReplicaReconciler& replicas)
      : context_(context), files_(files), replicas_(replicas) {}

  /// Continues a recovery that an earlier process has begun.
  void start();

  using Sealed = Callback<void(Result<ReplicaReports>)>;
  /// Seals this node's replica of group 1, and reports its final log. It may be called again.
  /// kNotFound if the replica is not here or has no state.
  void seal(ReplicaId replica, Sealed done);
  bool has_sealed(ReplicaId replica) const { return replica == sealed_; }

 private:
  enum class Seal : uint8_t {
    kNone,
    kDurable,  ///< The marker of `sealed_` is on the disk.
    kStopped,  ///< The replica has stopped, and `promise_ends_` is set.
  };
  /// One attempt to complete the recovery. That for a former replica may outlast the next seal.
  struct Round;
  using RoundPtr = std::shared_ptr<Round>;

  void stop_replica(ReplicaId replica, Sealed done);
  void keep_recovering(ReplicaId own);
  void begin_round(ReplicaId own);
  void seal_members(const RoundPtr& round, const std::vector<NodeId>& live);
  void propose_takeover(const RoundPtr& round);
  void end_round(Round& round);

  NodeContext& context_;
  NodeFiles& files_;
  const ReplicaReconciler& replicas_;
  ReplicaId sealed_;  ///< The last replica whose seal has become durable here.
  CheckedState<Seal> seal_{Seal::kNone};
  env::MonotonicTime promise_ends_;
};

}  // namespace multiraft::cluster
