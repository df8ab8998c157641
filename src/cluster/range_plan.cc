#include "cluster/range_plan.h"

#include <algorithm>
#include <tuple>

#include "base/sorted_ids.h"

namespace multiraft::cluster {
namespace {

using registry::GroupRecord;
using registry::MemberRecord;
using registry::NodeRecord;
using registry::NodeState;
using registry::RegistryCommand;
using registry::RegistryView;

bool node_stays(const RegistryView& view, NodeId id) {
  const NodeRecord* node = view.node(id);
  return node && node->state == NodeState::kMember;
}

bool is_staying(const RegistryView& view, const MemberRecord& member) {
  return !member.leaving && node_stays(view, member.replica.node());
}

size_t count_staying(const RegistryView& view, const GroupRecord& range) {
  return static_cast<size_t>(
      std::count_if(range.members.begin(), range.members.end(),
                    [&](const MemberRecord& m) { return is_staying(view, m); }));
}

/// Live nodes that stay in the cluster, those with the fewest ranges first.
std::vector<NodeId> candidates(const RegistryView& view, const std::vector<NodeId>& live) {
  std::vector<NodeId> nodes;
  for (const NodeRecord& node : view.nodes()) {
    if (node.state == NodeState::kMember && contains(live, node.id)) nodes.push_back(node.id);
  }
  std::sort(nodes.begin(), nodes.end(), [&](NodeId a, NodeId b) {
    return std::tuple(view.range_count_of(a), a) < std::tuple(view.range_count_of(b), b);
  });
  return nodes;
}

}  // namespace

bool lacks_replicas(const RegistryView& view, const GroupRecord& range) {
  if (range.is_reserved()) return false;
  const auto nodes = static_cast<size_t>(
      std::count_if(view.nodes().begin(), view.nodes().end(),
                    [](const NodeRecord& node) { return node.state == NodeState::kMember; }));
  const bool on_leaving_node = std::any_of(
      range.members.begin(), range.members.end(),
      [&](const MemberRecord& m) { return !m.leaving && !node_stays(view, m.replica.node()); });
  return on_leaving_node || count_staying(view, range) < std::min(kRangeReplicas, nodes);
}

std::optional<RegistryCommand> plan_first_range(const RegistryView& view,
                                                const std::vector<NodeId>& live) {
  std::vector<NodeId> nodes = candidates(view, live);
  if (nodes.empty()) return std::nullopt;
  if (nodes.size() > kRangeReplicas) nodes.resize(kRangeReplicas);
  std::sort(nodes.begin(), nodes.end());
  return registry::EnableRanges{std::move(nodes)};
}

std::optional<RegistryCommand> plan_replicas(const RegistryView& view, const GroupRecord& range,
                                             const std::vector<NodeId>& live) {
  const bool successor_votes = std::any_of(
      range.members.begin(), range.members.end(),
      [&](const MemberRecord& m) { return is_staying(view, m) && m.voter && m.confirmed; });
  for (const MemberRecord& m : range.members) {
    if (successor_votes && !m.leaving && !node_stays(view, m.replica.node())) {
      return registry::RemoveMember{range.id, m.replica.node()};
    }
  }
  if (count_staying(view, range) >= kRangeReplicas) return std::nullopt;
  for (NodeId node : candidates(view, live)) {
    const bool has_one =
        std::any_of(range.members.begin(), range.members.end(),
                    [&](const MemberRecord& m) { return m.replica.node() == node; });
    if (!has_one) return registry::AddMember{range.id, node, true};
  }
  return std::nullopt;
}

}  // namespace multiraft::cluster
