#pragma once
// Every node joins group 1, even in a cluster that never uses it. If half of the nodes fail, that
// group alone can keep them from being removed, so the removal recovers it first.
// This file decides whether to do so; group_sealer.h keeps a write that arrives in the meantime.

#include <vector>

#include "base/task.h"
#include "cluster/common/node_context.h"
#include "cluster/recovery/group_sealer.h"
#include "multiraft/state_machine.h"

namespace multiraft::cluster {

/// True if the group has no keys and is not a store. `state` must be that of a key-value group.
bool holds_no_data(const StateMachine& state);

/// True if the cluster chooses the voters of group 1, and exactly half of them are in `answered`,
/// which is sorted.
bool has_lost_half_of_default_group(const registry::RegistryView& view,
                                    const std::vector<NodeId>& answered);

/// Recovers group 1 if the replicas on `answered` show that it has neither a leader nor data.
/// `done` receives true when the group has a leader again, on the controller's executor.
void recover_unused_default_group(NodeContext& context, GroupSealer& sealer,
                                  const std::vector<NodeId>& answered, Callback<void(bool)> done);

}  // namespace multiraft::cluster
