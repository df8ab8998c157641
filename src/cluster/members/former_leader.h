#pragma once
// After a recovery the lost members of a group may return and elect a leader among themselves.

#include "multiraft/types.h"
#include "raft/types.h"
#include "registry/view.h"

namespace multiraft::cluster {

/// True if `leader`, whose configuration is `members`, leads a group that a recovery has replaced.
/// It has a quorum, so reads confirm it, but it must not act on the registry's record: it would
/// report the replicas with the recovered data as removed, or fill new ones with its own history.
bool leads_former_group(const registry::RegistryView& view, GroupId group, ReplicaId leader,
                        const raft::ConfState& members);

}  // namespace multiraft::cluster
