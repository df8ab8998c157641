#pragma once
// Looks at what nodes hold of ranges: the borders in the state of each replica, and the index of
// ranges in each node's copy of the registry.

#include <cstdint>
#include <string>

#include "machines.h"

namespace multiraft::sim {

class RangeJudge {
 public:
  explicit RangeJudge(Machines& machines) : machines_(machines) {}

  /// Checks all nodes that answer. Anything that is wrong is a violation at once.
  void look();
  /// Every node's index says how the ranges are now; else `missing` names one that does not.
  bool indexes_agree(std::string& missing);

 private:
  void look_at_replicas(uint64_t id, const registry::RegistryView& view);

  Machines& machines_;
};

}  // namespace multiraft::sim
