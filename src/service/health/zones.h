#pragma once
// The zones of the cluster. A node's zone is the value of its label "zone".

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "placement/labels.h"
#include "registry/view.h"
#include "service/service.h"

namespace multiraft::service {

/// With fewer zones, no group can survive the loss of each of them.
inline constexpr size_t kZonesNeeded = 3;

class Zones {
 public:
  using Nodes = std::map<std::string, std::vector<NodeId>, std::less<>>;

  /// `known` is sorted by id.
  Zones(const registry::RegistryView& view, const std::vector<NodeInfo>& known);

  /// Null if this node has never learned the labels of that one.
  const placement::Labels* labels(NodeId node) const;
  /// Empty if the node has no zone, or if its labels are unknown.
  std::string_view of(NodeId node) const;
  /// The nodes of each zone, ascending.
  const Nodes& nodes() const { return nodes_; }
  /// The number of zones with a node that is not leaving the cluster.
  size_t staying() const { return staying_; }

  friend bool operator==(const Zones&, const Zones&) = default;

 private:
  std::map<NodeId, placement::Labels> labels_;
  Nodes nodes_;
  size_t staying_ = 0;
};

}  // namespace multiraft::service
