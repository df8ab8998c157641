#pragma once
// Sends the writes of a rollback's plan to the cluster, stage by stage.

#include "backup/agent/fence_client.h"
#include "backup/agent/rollback_plan.h"
#include "backup/clients.h"
#include "backup/cluster_clock.h"
#include "backup/progress.h"

namespace multiraft::agent {

/// Blocks. With `fence`, it sends several requests at once. If that is null, it leaves out the keys
/// that have changed since the plan. If the plan frees space, a full disk makes it wait for some
/// minutes before it fails with kNoSpace.
Status write_plan(backup::Clients& clients, const RollbackPlan& plan, const Fence* fence,
                  const backup::ClusterClock& clock, const backup::Progress& progress);

}  // namespace multiraft::agent
