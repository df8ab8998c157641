#pragma once
// Who takes the places of a node that leaves the cluster.

#include <map>
#include <utility>

#include "base/limits.h"
#include "registry/rules.h"

namespace multiraft::registry {

/// Chooses new nodes for replicas that lose their node: always the one with the fewest replicas.
class Successors {
 public:
  Successors(const RegistryView& view, const RemoveNode& command) {
    for (const NodeId id : command.successors) {
      const NodeRecord* node = view.node(id);
      if (!node || id == command.node) continue;
      if (node->state == NodeState::kLeaving || node->draining) continue;
      loads_.emplace(id, view.group_count_of(id) + view.range_count_of(id));
    }
  }

  /// Returns 0 if there is none.
  NodeId take(const GroupRecord& group) {
    if (group.members.size() >= limits::kGroupMembersMax) return {};
    NodeId best;
    for (const auto& [node, load] : loads_) {
      if (has_replica_on(group, node)) continue;
      if (!best || std::pair(load, node) < std::pair(loads_[best], best)) best = node;
    }
    if (best) ++loads_[best];
    return best;
  }

 private:
  std::map<NodeId, size_t> loads_;
};

}  // namespace multiraft::registry
