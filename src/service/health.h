#pragma once
// Judges whether the cluster works, and what to do if not. A pure function of what a node
// knows.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "registry/view.h"
#include "service/service.h"

namespace multiraft::service {

struct Health {
  /// "unavailable": a group or the registry has no leader or no quorum; "degraded": all work, but
  /// one more failure may be too many; "ok".
  std::string_view status = "ok";
  std::vector<std::string> reasons;  ///< Problems and what to do, worst first.
  // -- Groups, without group 0.
  uint64_t groups = 0;
  uint64_t leaderless = 0;
  uint64_t under_replicated = 0;
  uint64_t differing = 0;     ///< Their replicas have different states.
  uint64_t not_compared = 0;  ///< Still to be compared after an upgrade.
  // -- The part of these that are ranges.
  uint64_t ranges = 0;
  uint64_t ranges_leaderless = 0;
  uint64_t ranges_under_replicated = 0;
  // -- Nodes.
  uint64_t live = 0;
  uint64_t suspect = 0;
  uint64_t dead = 0;
};

struct HealthFacts {
  const registry::RegistryView& view;
  const std::vector<NodeInfo>& nodes;
  bool registry_has_leader = true;
  /// True if the group has a known leader. Only called for groups with a live majority.
  std::function<bool(GroupId)> has_leader;
  std::string disk_is_low;                           ///< Why this node refuses writes, or empty.
  std::vector<std::string> placement_problems = {};  ///< Such as rules that cannot be met.
  std::vector<std::string> node_problems = {};       ///< What nodes report of themselves.
  /// True if the node has reported that it refuses writes for lack of space.
  std::function<bool(NodeId)> reports_low_disk = [](NodeId) { return false; };
};

Health assess_health(const HealthFacts& facts);

}  // namespace multiraft::service
