#pragma once
// A voter waits for its successor however long that takes (plan.h). This ends the wait in explicit
// groups if the successor's node stays away, by asking the registry to abandon it.

#include <cstdint>
#include <map>
#include <utility>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// On the controller's executor. It acts only at the leader of group 0, which hears from every
/// node. A new leader starts to measure the absences again.
class SuccessorWatch {
 public:
  SuccessorWatch(NodeContext& context, int64_t dead_after_ns)
      : context_(context), dead_after_ns_(dead_after_ns) {}

  /// This node has become, or is no longer, the leader of group 0.
  void on_leadership(bool leads);

 private:
  void tick(uint64_t reign);
  registry::AbandonSuccessors observe(const raft::RaftStatus& raft);
  void consider(registry::AbandonSuccessors command);

  struct Sighting {
    env::MonotonicTime heard;
    env::MonotonicTime well;  ///< When it was last heard, and able to store a replica.
  };

  NodeContext& context_;
  const int64_t dead_after_ns_;
  uint64_t reign_ = 0;
  bool leads_ = false;
  std::map<NodeId, Sighting> sightings_;
  /// The last command that would have had no effect, and the registry's version at that time.
  std::pair<registry::AbandonSuccessors, LogIndex> needless_;
  int ticks_needed_ = 0;  ///< Consecutive ticks at which the command would have had an effect.
};

}  // namespace multiraft::cluster
