#pragma once
// The settings of placement. Those of the node that leads group 0 apply to the whole cluster.

#include <cstdint>
#include <functional>

#include "cluster/placer/placement_messages.h"
#include "env/clock.h"

namespace multiraft::cluster {

struct PlacementOptions {
  /// False: only adds missing replicas and empties nodes that leave the cluster.
  bool enabled = true;
  bool repairs_groups = false;  ///< Members that an operator has named are replaced too.
  int64_t dead_after_ns = 300 * env::kSecond;  ///< A silent node is replaced after this.
  uint64_t move_bytes_per_s = 0;  ///< Data that moves to one node, on average. 0: no limit.
  uint64_t range_bytes_max = 0;   ///< Size at which ranges are split. 0: they are not.
  uint64_t split_ops_per_s = 0;   ///< Load at which ranges are split. 0: they are not.
  bool merges = false;            ///< Small neighbours with little load are merged.
  int64_t merge_after_ns = 3600 * env::kSecond;  ///< How long their borders must be unchanged.
  bool merges_tiny = true;  ///< Tiny ranges with an automatic boundary are merged.
  int64_t tiny_after_ns = 60 * env::kSecond;  ///< How long they must have been tiny.
  /// Adds what only the program knows: labels, the sizes of disk and engine, its use of the
  /// processors, whether it stops. Without it the node receives no replicas. Called on the
  /// controller's executor.
  std::function<void(NodeLoad&)> describe;
};

}  // namespace multiraft::cluster
