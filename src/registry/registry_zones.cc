// The labels of nodes, and who chooses the voters of group 1.

#include <algorithm>
#include <utility>

#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {

RegistryOutcome Registry::run(const SetNodeLabels& c) {
  const NodeRecord* node = view_->node(c.node);
  if (!node || node->uuid != c.uuid) return not_found(node_text(c.node) + " is not registered");
  if (c.labels.size() > NodeRecord::kLabelsBytesMax) return invalid("the labels are too long");
  Result<placement::Labels> labels = placement::Labels::parse(c.labels);
  if (!labels) return invalid(labels.status().message());
  NodeRecord changed = *node;
  changed.labels = std::move(*labels);
  return update_node(std::move(changed));
}

/// Older versions did not record who chose the members. If every node votes, they are what the
/// cluster would have made them.
void Registry::adopt_default_group() {
  const GroupRecord* found = view_->group(kDefaultGroup);
  if (!found || found->store) return;
  const auto votes = [&](const NodeRecord& node) {
    return node.state == NodeState::kLeaving || place_of(*found, node.id) == Place::kVoter;
  };
  if (!std::ranges::all_of(view_->nodes(), votes)) return;
  GroupRecord group = *found;
  group.is_automatic = true;
  edit().put_group(std::move(group));
}

}  // namespace multiraft::registry
