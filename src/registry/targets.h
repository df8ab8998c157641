#pragma once
// How many voters each group should have. Health reports a group that has fewer, and placement adds
// the missing ones. Pure functions.

#include <cstdint>

#include "registry/view.h"

namespace multiraft::registry {

/// The smallest number of voters that tolerates a failure.
inline constexpr uint32_t kTolerantVoters = 3;

/// Counts the nodes that are not leaving the cluster, but no more than `limit`.
uint32_t staying_nodes(const RegistryView& view, uint32_t limit);

/// The members that vote or are about to, without those that are being removed.
uint32_t listed_voters(const GroupRecord& group);

/// The number of voters that the group should have.
///
/// - An explicit group or a store should have as many as its operator gave it, even if some of
///   their nodes have left the cluster since. More than three are expected only while the cluster
///   has the nodes for them, so that a cluster can shrink from five nodes to three.
/// - Group 1 lacks no voters beyond three while the cluster keeps some of its members as learners.
/// - A range should have the voters of its rule. The built-in rule expects at most one per node,
///   and accepts a voter and a learner on two nodes.
/// - Group 0 should have at least three in a cluster of three or more nodes.
uint32_t target_voters(const RegistryView& view, const GroupRecord& group);

/// The number of voters below which health reports the group. It is the target, except that a
/// managed group, like a range, is not unhealthy because its cluster is small.
uint32_t expected_voters(const RegistryView& view, const GroupRecord& group);

/// Records that the operator chooses the members from now on. The group's target does not rise.
/// `former` is its record from before the operator's command.
void end_automatic_members(GroupRecord& group, const GroupRecord& former);

}  // namespace multiraft::registry
