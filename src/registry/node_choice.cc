#include "registry/node_choice.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/feature.h"
#include "base/limits.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

using placement::Holder;
using placement::Role;

std::vector<Holder> as_voters(const std::vector<NodeId>& nodes) {
  std::vector<Holder> voters;
  voters.reserve(nodes.size());
  for (const NodeId node : nodes) voters.push_back({node});
  return voters;
}

}  // namespace

placement::Topology topology_of(const RegistryView& view, placement::Rule rule) {
  placement::Topology topology(std::move(rule));
  for (const NodeRecord& node : view.nodes()) topology.add(node.id, node.labels);
  return topology;
}

std::vector<NodeId> choose_range_voters(const RegistryView& view, const RangeRecord& range,
                                        const std::vector<NodeId>& kept,
                                        const std::vector<NodeId>& candidates, size_t count) {
  return topology_of(view, view.rule_set().governing(range.start, range.end))
      .choose(as_voters(kept), as_voters(candidates), count);
}

NodeChooser::NodeChooser(const RegistryView& view, const std::vector<NodeId>& alive)
    : view_(view), topology_(topology_of(view, view.rule_set().governing("", ""))) {
  for (const NodeRecord& node : view.nodes()) {
    if (node.state == NodeState::kLeaving) continue;
    loads_.emplace(node.id, view.group_count_of(node.id) + view.range_count_of(node.id));
    if (!node.draining && std::ranges::count(alive, node.id) > 0) available_.push_back(node.id);
  }
}

NodeId NodeChooser::take_successor(const GroupRecord& group, NodeId leaving) {
  std::vector<NodeId> nodes = available_;
  std::erase_if(nodes, [&](NodeId node) { return has_replica_on(group, node); });
  return take_one_of(nodes, group, leaving);
}

NodeId NodeChooser::take_reserve(const GroupRecord& group, NodeId leaving) {
  std::vector<NodeId> free;
  std::vector<NodeId> hindered;
  for (const auto& [node, load] : loads_) {
    if (group.member_on(node) || view_.operations().about(group.id, node)) continue;
    const bool is_hindered = view_.node(node)->draining || has_replica_on(group, node);
    (is_hindered ? hindered : free).push_back(node);
  }
  return take_one_of(free.empty() ? hindered : free, group, leaving);
}

NodeId NodeChooser::take_one_of(const std::vector<NodeId>& nodes, const GroupRecord& group,
                                NodeId leaving) {
  if (group.members.size() >= limits::kGroupMembersMax) return {};
  std::vector<Holder> kept;
  for (const MemberRecord& member : group.members) {
    const NodeId node = member.replica.node();
    // A member on a node that was given up is replaced next, so it occupies no zone.
    if (member.leaving || node == leaving || !view_.node(node)) continue;
    kept.push_back({node, member.voter ? Role::kVoter : Role::kLearner});
  }
  const Role role = place_of(group, leaving) == Place::kVoter ? Role::kVoter : Role::kLearner;
  std::vector<Holder> candidates;
  candidates.reserve(nodes.size());
  for (const NodeId node : nodes) candidates.push_back({node, role});
  const std::vector<NodeId> chosen = take(kept, std::move(candidates), 1, group.store.has_value());
  return chosen.empty() ? NodeId() : chosen.front();
}

std::vector<NodeId> NodeChooser::take_founders(size_t count, bool is_store) {
  return take({}, as_voters(available_), count, is_store);
}

std::vector<NodeId> NodeChooser::take(const std::vector<Holder>& kept,
                                      std::vector<Holder> candidates, size_t count, bool is_store) {
  const bool needs_port = is_store && has_feature(view_.cluster_version(), Feature::kZones);
  std::ranges::sort(candidates, {}, [&](const Holder& candidate) {
    const bool lacks_port = needs_port && view_.node(candidate.node)->etcd_host.empty();
    return std::tuple(lacks_port, loads_.at(candidate.node), candidate.node);
  });
  std::vector<NodeId> chosen = topology_.choose(kept, candidates, count);
  for (const NodeId node : chosen) ++loads_[node];
  return chosen;
}

}  // namespace multiraft::registry
