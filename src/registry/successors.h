#pragma once
// Which members of a group wait for each other while a vote moves to another node. Pure functions.

#include <vector>

#include "registry/view.h"

namespace multiraft::registry {

/// True if the member is to vote, and the group's leader has not reported that it does.
inline bool is_future_voter(const MemberRecord& member) {
  return member.voter && !member.confirmed && !member.leaving;
}

/// True if the replica can never run again: its node has left the cluster, or has a new disk.
bool is_lost(const RegistryView& view, ReplicaId replica);

/// The nodes whose members are to give up their votes, but keep them until future voters take over.
/// Only the group's leader knows who votes, so this includes a member whose change it has not
/// reported yet. Empty if the group has no future voter.
std::vector<NodeId> waiting_voters(const RegistryView& view, const GroupRecord& group);

}  // namespace multiraft::registry
