#include "service/health/zones.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

namespace multiraft::service {
namespace {

/// Gossip also has the labels of older versions. The registry also has those of nodes that do not
/// gossip their labels, or that were down before this node started.
placement::Labels find_labels(const registry::NodeRecord& node,
                              const std::vector<NodeInfo>& known) {
  const auto info = std::ranges::lower_bound(known, node.id, {}, &NodeInfo::id);
  const bool is_heard = info != known.end() && info->id == node.id && info->age_ms;
  if (is_heard && !info->labels.empty()) {
    if (Result<placement::Labels> parsed = placement::Labels::parse(info->labels))
      return std::move(*parsed);
  }
  return node.labels;
}

}  // namespace

Zones::Zones(const registry::RegistryView& view, const std::vector<NodeInfo>& known) {
  std::set<std::string_view> staying;
  for (const registry::NodeRecord& node : view.nodes()) {
    labels_.emplace(node.id, find_labels(node, known));
    const std::string_view zone = of(node.id);
    if (zone.empty()) continue;
    nodes_[std::string(zone)].push_back(node.id);
    if (node.state == registry::NodeState::kMember) staying.insert(zone);
  }
  staying_ = staying.size();
}

const placement::Labels* Zones::labels(NodeId node) const {
  const auto found = labels_.find(node);
  return found == labels_.end() ? nullptr : &found->second;
}

std::string_view Zones::of(NodeId node) const {
  const placement::Labels* const known = labels(node);
  return known ? known->value(placement::kZoneLabel) : std::string_view();
}

}  // namespace multiraft::service
