#pragma once
// Chooses nodes for replicas by the labels in the registry (placement/choice.h). Deterministic.
//
// Below Feature::kZones no labels are recorded. All nodes then fit equally well, so the order of
// the candidates decides alone.

#include <cstddef>
#include <map>
#include <vector>

#include "placement/choice.h"
#include "registry/view.h"

namespace multiraft::registry {

placement::Topology topology_of(const RegistryView& view,
                                placement::Rule rule = placement::default_rule());

/// Chooses up to `count` voters for a range with these keys that has the voters `kept`. Among
/// equally good candidates, the earlier ones win.
std::vector<NodeId> choose_range_voters(const RegistryView& view, const RangeRecord& range,
                                        const std::vector<NodeId>& kept,
                                        const std::vector<NodeId>& candidates, size_t count);

/// Chooses members for explicit groups and stores, which follow the rule for all keys. Among
/// equally good nodes, the one with the fewest replicas wins, including those chosen here.
class NodeChooser {
 public:
  /// `alive` is in any order. Only these nodes are chosen, unless they are drained or leaving.
  /// `view` must outlive this object.
  NodeChooser(const RegistryView& view, const std::vector<NodeId>& alive);

  /// The node that takes the place of `leaving` in the group; 0 if there is none.
  NodeId take_successor(const GroupRecord& group, NodeId leaving);
  /// The same among the nodes that cannot take the place right now: those that are not alive, or
  /// else those that are drained or still have an earlier replica of the group.
  NodeId take_reserve(const GroupRecord& group, NodeId leaving);
  /// Up to `count` voters for a new group.
  std::vector<NodeId> take_founders(size_t count, bool is_store);

 private:
  NodeId take_one_of(const std::vector<NodeId>& nodes, const GroupRecord& group, NodeId leaving);
  std::vector<NodeId> take(const std::vector<placement::Holder>& kept,
                           std::vector<placement::Holder> candidates, size_t count, bool is_store);

  const RegistryView& view_;
  const placement::Topology topology_;
  std::map<NodeId, size_t> loads_;  ///< Of all nodes that stay in the cluster.
  std::vector<NodeId> available_;   ///< Those of them that are alive and not drained.
};

}  // namespace multiraft::registry
