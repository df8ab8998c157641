#include "registry/single_voter.h"

#include <algorithm>

#include "base/feature.h"
#include "registry/rules.h"
#include "registry/successors.h"
#include "registry/targets.h"

namespace multiraft::registry {
namespace {

bool skips_two_voters(const RegistryView& view) {
  return has_feature(view.cluster_version(), Feature::kGrowingGroups);
}

bool is_staying_learner(const RegistryView& view, const MemberRecord& member) {
  const NodeRecord* node = view.node(member.replica.node());
  return !member.voter && !member.leaving && node && node->state == NodeState::kMember;
}

std::vector<NodeId> member_nodes(const GroupRecord& group) {
  std::vector<NodeId> nodes;
  for (const MemberPlace& member : places_of(group)) nodes.push_back(member.node);
  return nodes;
}

}  // namespace

bool is_last_copy(const RegistryView& view, const GroupRecord& group) {
  return skips_two_voters(view) && group.voters_to_regain >= kTolerantVoters &&
         places_of(group).size() == 1;
}

NodeId only_registry_voter(const RegistryView& view) {
  const GroupRecord* registry = view.group(kRegistryGroup);
  if (!skips_two_voters(view) || !registry || listed_voters(*registry) != 1) return {};
  const std::vector<MemberPlace> places = places_of(*registry);
  return std::ranges::find(places, Place::kVoter, &MemberPlace::place)->node;
}

NodeId voting_node(const RegistryView& view) {
  const bool has_two_nodes = view.nodes().size() == 2 && staying_nodes(view, 2) == 2;
  return has_two_nodes ? only_registry_voter(view) : NodeId();
}

std::vector<GroupRecord> former_pairs(const RegistryView& view) {
  std::vector<GroupRecord> groups;
  if (!skips_two_voters(view) || staying_nodes(view, kTolerantVoters) != 2) return groups;
  view.for_each_group([&](const GroupRecord& group) {
    if (group.is_managed || group.voters_to_regain != 2 || listed_voters(group) != 1) return;
    groups.emplace_back(group).voters_to_regain = kTolerantVoters;
  });
  return groups;
}

void add_joining_member(const RegistryView& view, GroupRecord& group, ReplicaId replica) {
  if (!skips_two_voters(view) || listed_voters(group) != 1) return add_member(group, replica, true);
  // Nodes join group 1 without being asked to, also after an operator has removed all but one.
  if (group.id == kDefaultGroup && !group.is_managed && !group.store) {
    group.is_automatic |= places_of(group).size() == 1;
    // The operator has chosen the learners not to vote, and has not asked for a second voter.
    if (!group.is_automatic) return add_member(group, replica, false);
  }
  if (!is_left_to_cluster(group)) return add_member(group, replica, true);
  if (group.is_managed) {
    if (group.voters_to_regain == 2) return add_member(group, replica, true);
    // Otherwise placement would remove the learner as surplus.
    group.voters_to_regain = std::max(group.voters_to_regain, kTolerantVoters);
  }
  const auto learner = std::ranges::find_if(
      group.members, [&](const MemberRecord& member) { return is_staying_learner(view, member); });
  const bool is_third = learner != group.members.end();
  // The group's leader gives both votes in one change, when both members have caught up.
  if (is_third) {
    learner->voter = true;
    learner->confirmed = false;
  }
  add_member(group, replica, is_third);
}

NodeId learner_to_take_over(const RegistryView& view, const GroupRecord& group,
                            const std::vector<NodeId>& alive) {
  if (!skips_two_voters(view) || !is_left_to_cluster(group)) return {};
  for (const MemberRecord& member : group.members) {
    const NodeId node = member.replica.node();
    if (is_staying_learner(view, member) && std::ranges::count(alive, node) > 0 &&
        !view.operations().about(group.id, node)) {
      return node;
    }
  }
  return {};
}

NodeId learner_to_take_over(const RegistryView& view, const ChangeMembers& change) {
  const GroupRecord* group = view.group(change.group);
  if (!group || change.whole || change.members.size() != 1 || listed_voters(*group) != 1) return {};
  const auto [node, place] = change.members.front();
  if (place == Place::kVoter || place_of(*group, node) != Place::kVoter) return {};
  // If the learner is down, the voter keeps its vote while the change waits.
  return learner_to_take_over(view, *group, member_nodes(*group));
}

std::string why_voter_must_stay(const RegistryView& view, const GroupRecord& group, NodeId node) {
  const std::string text = node_text(node) + " has the last voter of " + group_text(group.id);
  const NodeId learner = learner_to_take_over(view, group, member_nodes(group));
  if (!learner) return text + ", and no other node can take its place";
  return text + ", and " + node_text(learner) + ", which would take over, is unavailable: start " +
         node_text(learner) + " or add another node, and try again";
}

bool awaits_two_votes(const RegistryView& view, const GroupRecord& group) {
  if (!skips_two_voters(view) || listed_voters(group) != kTolerantVoters) return false;
  const bool is_chosen_by_cluster =
      group.range ? view.rule_set().governing(group.range->start, group.range->end).voters >=
                        kTolerantVoters
                  : is_left_to_cluster(group);
  const auto has_voted = [](const MemberRecord& member) {
    return member.voter && member.confirmed;
  };
  return is_chosen_by_cluster && std::ranges::count_if(group.members, has_voted) == 1 &&
         voters_without(group, {}) == 1;
}

NodeId lone_future_voter(const RegistryView& view, const GroupRecord& group, NodeId leaving) {
  const MemberRecord* own = group.member_on(leaving);
  if (!own || !is_future_voter(*own) || !awaits_two_votes(view, group)) return {};
  for (const MemberRecord& member : group.members) {
    if (&member != own && is_future_voter(member)) return member.replica.node();
  }
  return {};
}

}  // namespace multiraft::registry
