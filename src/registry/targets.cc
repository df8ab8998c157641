#include "registry/targets.h"

#include <algorithm>

#include "base/feature.h"
#include "registry/command.h"
#include "registry/single_voter.h"

namespace multiraft::registry {
namespace {

/// Reduces the target of a group that the cluster places to what one or two nodes allow. On two
/// nodes, a learner is enough as the second copy.
uint32_t cut_to_nodes(const RegistryView& view, const GroupRecord& group, uint32_t target) {
  const uint32_t nodes = staying_nodes(view, target);
  const bool has_both_copies = nodes == 2 && target > 2 && places_of(group).size() == 2 &&
                               has_feature(view.cluster_version(), Feature::kGrowingGroups);
  return has_both_copies ? listed_voters(group) : nodes;
}

bool is_limited_by_zones(const GroupRecord& group) {
  const auto learns = [](const MemberRecord& member) { return !member.voter && !member.leaving; };
  return group.is_automatic && std::ranges::any_of(group.members, learns);
}

}  // namespace

uint32_t staying_nodes(const RegistryView& view, uint32_t limit) {
  uint32_t count = 0;
  for (const NodeRecord& node : view.nodes()) {
    if (count == limit) break;
    if (node.state == NodeState::kMember) ++count;
  }
  return count;
}

uint32_t listed_voters(const GroupRecord& group) {
  return static_cast<uint32_t>(std::ranges::count_if(
      group.members, [](const MemberRecord& member) { return member.voter && !member.leaving; }));
}

uint32_t target_voters(const RegistryView& view, const GroupRecord& group) {
  if (group.range) {
    const placement::Rule& rule = view.rule_set().governing(group.range->start, group.range->end);
    const bool is_built_in =
        rule.id == placement::kDefaultRule &&
        !std::ranges::binary_search(view.rules(), rule.id, {}, &placement::Rule::id);
    return is_built_in ? cut_to_nodes(view, group, rule.voters) : rule.voters;
  }
  const uint32_t listed = listed_voters(group);
  if (group.id == kRegistryGroup) {
    const bool has_nodes = staying_nodes(view, kTolerantVoters) == kTolerantVoters;
    return std::max(listed, has_nodes ? kTolerantVoters : 1);
  }
  const uint32_t former = group.voters_to_regain;
  return std::max({listed, std::min(former, kTolerantVoters),
                   is_limited_by_zones(group) ? 0 : staying_nodes(view, former)});
}

uint32_t expected_voters(const RegistryView& view, const GroupRecord& group) {
  const uint32_t target = target_voters(view, group);
  return is_left_to_cluster(group) ? cut_to_nodes(view, group, target) : target;
}

void end_automatic_members(GroupRecord& group, const GroupRecord& former) {
  if (is_limited_by_zones(former)) {
    group.voters_to_regain = std::min(group.voters_to_regain, kTolerantVoters);
  }
  // Otherwise placement would bring back a learner that the operator has removed.
  if (former.is_managed) group.voters_to_regain = 0;
  group.is_automatic = group.is_managed = false;
}

}  // namespace multiraft::registry
