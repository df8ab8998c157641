#pragma once
// What the tests of the planner and of its repairs share.

#include <cstdint>
#include <string>
#include <vector>

#include "placement/testing/small_cluster.h"

namespace multiraft::placement {

inline constexpr uint64_t kMinuteMs = 60'000;

inline std::string range_text(uint64_t number) { return to_string(range_id(number)); }

/// Four nodes, and a range on three of them.
inline SmallCluster four_nodes(const Options& options = {}) {
  SmallCluster cluster(options);
  for (uint64_t node = 1; node <= 4; ++node) cluster.add_node(node);
  cluster.add_range(0, {1, 2, 3});
  return cluster;
}

/// The default rule, for nodes with the label disk=ssd only.
inline Rule only_on_ssd() {
  Rule rule = default_rule();
  rule.constraints = {Constraint::parse("disk=ssd").value()};
  return rule;
}

/// "kind from>to reason" of each action.
inline std::vector<std::string> briefly(const std::vector<Action>& actions) {
  std::vector<std::string> texts;
  for (const Action& action : actions) {
    texts.push_back(std::string(action_name(action.kind)) + " " + to_string(action.from) + ">" +
                    to_string(action.to) + " " + std::string(reason_name(action.reason)));
  }
  return texts;
}

}  // namespace multiraft::placement
