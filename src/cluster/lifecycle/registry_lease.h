#pragma once
// Limits how long a partitioned node admits users with its last copy of the registry
// (docs/adr/0060-access-on-a-node-that-is-behind.md).

#include <cstdint>
#include <map>
#include <vector>

#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::cluster {

/// The same on all nodes, because each concludes from it when another one refuses users.
inline constexpr int64_t kRegistryLeaseNs = 30 * env::kSecond;

/// The times at which this node last had a certain kind of contact with other nodes.
class LastContacts {
 public:
  void record(NodeId node, env::MonotonicTime time) { times_[node] = time; }
  /// Forgets all other nodes. `nodes` is ascending.
  void keep_only(const std::vector<NodeId>& nodes);
  /// The latest time since which more than half of `node_count` nodes have had contact. This node
  /// is one of them, and has no record. Time 0 if there are too few records.
  env::MonotonicTime of_majority(size_t node_count, env::MonotonicTime now) const;
  const std::map<NodeId, env::MonotonicTime>& times() const { return times_; }

 private:
  std::map<NodeId, env::MonotonicTime> times_;
};

}  // namespace multiraft::cluster
