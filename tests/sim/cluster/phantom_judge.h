#pragma once
// Checks the counts of transactions against the order that all other reads and writes demand.
//
// A count does not say which version of a key it has seen, but the order leaves only some versions
// possible. They give a lowest and a highest count. If the count is at one of these bounds, the
// existence of every key follows from it. That narrows the versions and adds to the order, which in
// turn narrows other counts. Each step is a necessary condition, so there are no false alarms.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "precedence.h"

namespace multiraft::sim {

/// A transaction has compared the number of keys in [start, end). An empty `end` is no limit.
struct SpanCount {
  std::string start;
  std::string end;
  uint64_t keys = 0;
  bool held = true;
};

struct KeyVersion {
  size_t writer = 0;  ///< Its node in the graph.
  bool exists = false;
  bool commutes = false;  ///< Its writer may precede those of earlier versions that commute too.
};
/// The first version of each key is its initial absence, whose writer precedes all other nodes.
using KeyVersions = std::map<std::string, std::vector<KeyVersion>>;

/// `counts` are those of each node. Adds to `graph`, which must have no cycle. Returns what is
/// wrong, or an empty string.
std::string find_phantom(const std::map<size_t, std::vector<SpanCount>>& counts,
                         const KeyVersions& versions, Precedence& graph);

}  // namespace multiraft::sim
