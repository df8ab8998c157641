#pragma once
// Checks whether groups still have a live majority after a change. Pure functions: roll_call.h
// first finds out which nodes answer.

#include <string>
#include <vector>

#include "cluster/replication/replication_view.h"
#include "multiraft/types.h"
#include "registry/command.h"
#include "registry/view.h"

namespace multiraft::cluster {

/// The nodes that will vote in the group after the change, sorted.
std::vector<NodeId> voters_after(const registry::GroupRecord& group,
                                 const registry::ChangeMembers& change);

/// Explains why the group would have no majority with these voters, if only the nodes in `answered`
/// (sorted) are alive; empty if it has one. With `replication`, voters that have not caught up do
/// not count either.
std::string lost_quorum(GroupId group, const std::vector<NodeId>& voters,
                        const std::vector<NodeId>& answered, ReplicationView* replication);

/// The same for all groups that the node would leave. One of `answered` takes its place, if there
/// is one without a replica in the group that is neither draining nor leaving. Names the first
/// group that would be lost, apart from `except`.
std::string lost_quorum_without(const registry::RegistryView& view, NodeId node,
                                const std::vector<NodeId>& answered, ReplicationView* replication,
                                GroupId except = {});

/// Explains why the removal of a dead node could never end: one of its groups has no majority now,
/// so it can change nothing. Empty otherwise.
std::string stuck_without(const registry::RegistryView& view, NodeId node,
                          const std::vector<NodeId>& answered, GroupId except = {});

}  // namespace multiraft::cluster
