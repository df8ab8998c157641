#pragma once
// Every node joins group 1, even in a cluster that never uses it. If half of the nodes fail, that
// group alone can keep them from being removed, so the removal recovers it first.
//
// Each acknowledged write is on a majority of the voters, and therefore on at least one of any half
// of them. If the newest log of that half has no write, there was none. The other half may only be
// cut off, so no node may know a leader, and each old replica retires when its node learns of the
// recovery (docs/adr/0037-one-recovery.md).

#include <vector>

#include "base/task.h"
#include "cluster/common/node_context.h"
#include "multiraft/state_machine.h"

namespace multiraft::cluster {

/// True if the group has no keys and is not a store. `state` must be that of a key-value group.
bool holds_no_data(const StateMachine& state);

/// True if the cluster chooses the voters of group 1, and exactly half of them are in `answered`,
/// which is sorted.
bool has_lost_half_of_default_group(const registry::RegistryView& view,
                                    const std::vector<NodeId>& answered);

/// Recovers group 1 from this node's replica, if the replicas on `answered` prove that it holds no
/// data. `done` receives true when the group has a leader again, on the controller's executor.
void recover_unused_default_group(NodeContext& context, const std::vector<NodeId>& answered,
                                  Callback<void(bool)> done);

}  // namespace multiraft::cluster
