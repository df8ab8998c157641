#include "cluster/lifecycle/serving_gate.h"

#include <algorithm>
#include <vector>

#include "base/cluster_version.h"

namespace multiraft::cluster {
namespace {

constexpr size_t kAwaitedNodesShownMax = 5;

/// It has no addresses, because /readyz shows this text to anyone.
std::string awaited_nodes_text(const std::vector<NodeId>& nodes) {
  std::string text = nodes.size() == 1 ? "node " : "nodes ";
  const size_t shown = std::min(nodes.size(), kAwaitedNodesShownMax);
  for (size_t i = 0; i < shown; ++i) {
    text += (i == 0 ? "" : ", ") + to_string(nodes[i]);
  }
  if (nodes.size() > shown) text += " and " + std::to_string(nodes.size() - shown) + " more";
  return text;
}

}  // namespace

VersionWait explain_version_wait(const registry::RegistryView& view, uint32_t minimum) {
  const std::string rule =
      "clients are served only from cluster version " + std::to_string(minimum) + " on";
  const std::string check_majority =
      "If this lasts, start a majority of the nodes with this release. To see which ones are down";
  if (view.empty()) {
    return {rule + ", and this node has not learned the version from the registry (group 0) yet",
            check_majority, "multiraftctl node list"};
  }
  const std::string state = rule + ". Version " + std::to_string(view.cluster_version());
  std::vector<NodeId> awaited;
  for (const registry::NodeRecord& node : view.nodes()) {
    if (node.versions.max < minimum) awaited.push_back(node.id);
  }
  if (awaited.empty()) {
    return {state + " rises as soon as the registry (group 0) has a leader", check_majority,
            "multiraftctl node list"};
  }
  const std::string summary = state + " cannot rise without " + awaited_nodes_text(awaited);
  // A node registers its release through group 0. Without a leader there, the list also has nodes
  // that run this release already, so the command must not name one that could be pasted.
  return {summary,
          "Start all nodes with this release, and without a hold of the cluster version. If one is "
          "permanently lost, start the others, and then remove it",
          "multiraftctl node remove NODE"};
}

ServingGate::ServingGate(const registry::RegistryEngine& registry,
                         const state_dir::SavedIdentity& saved, const VersionRange& supported)
    : registry_(registry),
      minimum_(std::min(kMinimumServingVersion, supported.max)),
      was_member_(saved.phase == state_dir::NodePhase::kMember ||
                  saved.phase == state_dir::NodePhase::kSeparating),
      has_minimum_(saved.cluster_version >= minimum_) {}

bool ServingGate::has_minimum() const {
  if (!has_minimum_ && registry_.view()->cluster_version() >= minimum_) has_minimum_ = true;
  return has_minimum_;
}

std::optional<VersionWait> ServingGate::wait() const {
  if (has_minimum_) return std::nullopt;
  const auto view = registry_.view();
  // A node that is still founding or joining has no replicas, and says so to its clients.
  if (has_minimum() || (view->empty() && !was_member_)) return std::nullopt;
  return explain_version_wait(*view, minimum_);
}

}  // namespace multiraft::cluster
