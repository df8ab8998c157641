#pragma once
// How an explicit group grows from one voter. Two voters would stop when either node fails, so the
// cluster gives the group a learner first, and then two more votes at once. It never takes a vote
// from a group that has two, because each acknowledged write of that group is on both nodes.
// Pure functions, which change nothing below Feature::kGrowingGroups.

#include <string>
#include <vector>

#include "registry/command.h"
#include "registry/view.h"

namespace multiraft::registry {

/// True if no operator has chosen the members of this explicit group.
inline bool is_left_to_cluster(const GroupRecord& group) {
  return group.is_automatic || group.is_managed;
}

/// True if an explicit group has one member, and should have three or more voters.
bool is_last_copy(const RegistryView& view, const GroupRecord& group);

/// The node with the registry's only voter. 0: the registry has several.
NodeId only_registry_voter(const RegistryView& view);

/// In a cluster of two nodes, the node with the registry's only voter. Otherwise 0. New groups get
/// their voter there too, so that nothing depends on the other node.
NodeId voting_node(const RegistryView& view);

/// When a second node has joined: new records for the groups that would regain a second voter on
/// it. They aim at three instead, because the cluster may have chosen their former two.
std::vector<GroupRecord> former_pairs(const RegistryView& view);

/// Adds the replica of a node that joins the cluster to its initial group.
void add_joining_member(const RegistryView& view, GroupRecord& group, ReplicaId replica);

/// A learner on one of the `alive` nodes that can take over if the group's only voter leaves.
/// 0: there is none, or an operator has chosen the learners not to vote.
NodeId learner_to_take_over(const RegistryView& view, const GroupRecord& group,
                            const std::vector<NodeId>& alive);
/// The same for an operator's change that takes the vote of the only voter, and does nothing else.
NodeId learner_to_take_over(const RegistryView& view, const ChangeMembers& change);

/// Explains that nobody can take over from the group's only voter, which is on `node`.
std::string why_voter_must_stay(const RegistryView& view, const GroupRecord& group, NodeId node);

/// True if the cluster is taking the group from one voter to three, and neither new one votes yet.
bool awaits_two_votes(const RegistryView& view, const GroupRecord& group);

/// If a group is growing from one voter to three, and `leaving` was to get one of the new votes:
/// the node that was to get the other one. Otherwise 0.
NodeId lone_future_voter(const RegistryView& view, const GroupRecord& group, NodeId leaving);

}  // namespace multiraft::registry
