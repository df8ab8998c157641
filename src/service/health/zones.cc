#include "service/health/zones.h"

#include <algorithm>
#include <set>
#include <utility>

namespace multiraft::service {

Zones::Zones(const registry::RegistryView& view, const std::vector<NodeInfo>& known) {
  std::set<std::string_view> staying;
  for (const registry::NodeRecord& node : view.nodes()) {
    const auto info = std::ranges::lower_bound(known, node.id, {}, &NodeInfo::id);
    const bool is_heard = info != known.end() && info->id == node.id && info->age_ms;
    // The registry still knows the labels of a node that has been down since this one started.
    if (!is_heard && node.labels.all().empty()) continue;
    Result<placement::Labels> parsed =
        is_heard ? placement::Labels::parse(info->labels) : Result<placement::Labels>(node.labels);
    if (!parsed) continue;
    labels_.emplace(node.id, std::move(*parsed));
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
  return known ? known->value("zone") : std::string_view();
}

}  // namespace multiraft::service
