#include "registry/targets.h"

#include <algorithm>

namespace multiraft::registry {
namespace {

/// The smallest number of voters that tolerates a failure.
constexpr uint32_t kTolerantVoters = 3;

/// Counts the nodes that are not leaving the cluster, but no more than `limit`.
uint32_t staying_nodes(const RegistryView& view, uint32_t limit) {
  uint32_t count = 0;
  for (const NodeRecord& node : view.nodes()) {
    if (count == limit) break;
    if (node.state == NodeState::kMember) ++count;
  }
  return count;
}

bool is_limited_by_zones(const GroupRecord& group) {
  const auto learns = [](const MemberRecord& member) { return !member.voter && !member.leaving; };
  return group.is_automatic && std::ranges::any_of(group.members, learns);
}

}  // namespace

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
    return is_built_in ? staying_nodes(view, rule.voters) : rule.voters;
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

void end_automatic_members(GroupRecord& group, const GroupRecord& former) {
  if (is_limited_by_zones(former)) {
    group.voters_to_regain = std::min(group.voters_to_regain, kTolerantVoters);
  }
  group.is_automatic = false;
}

}  // namespace multiraft::registry
