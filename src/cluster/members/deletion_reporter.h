#pragma once
// Reports to the registry when the data of deleted groups is gone from this node, so that the group
// numbers can be used again.

#include <vector>

#include "cluster/common/node_context.h"
#include "cluster/common/node_files.h"
#include "cluster/members/replica_reconciler.h"

namespace multiraft::cluster {

/// On the controller's executor.
class DeletionReporter {
 public:
  DeletionReporter(NodeContext& context, NodeFiles& files, const ReplicaReconciler& replicas)
      : context_(context),
        files_(files),
        replicas_(replicas),
        backoff_(context.timing.heartbeat_ns / 5, 10 * context.timing.heartbeat_ns) {}

  /// Call this when the registry has changed, or a replica was created or destroyed here.
  void look();

 private:
  void report(std::vector<registry::RemainingReplica> gone);

  NodeContext& context_;
  NodeFiles& files_;
  const ReplicaReconciler& replicas_;
  Backoff backoff_;
  bool busy_ = false;
};

}  // namespace multiraft::cluster
