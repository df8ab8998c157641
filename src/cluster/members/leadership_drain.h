#pragma once
// While the registry says that this node is draining, moves its leaderships to other nodes. A dead
// node cannot report that it leads nothing: the leader of group 0 does it instead.

#include <map>
#include <vector>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// Checks all replicas here regularly, but only while the node drains. So leaderships that it gets
/// after a failure elsewhere also move on, to members that are not draining. On the controller's
/// executor.
class LeadershipDrain {
 public:
  explicit LeadershipDrain(NodeContext& context) : context_(context) {}

  void on_registry(const registry::RegistryView& view);

 private:
  void look();
  /// False if this node does not lead the group, or nobody else could.
  bool hand_over(const host::ReplicaStatus& status);
  void report(NodeId node);
  void watch_others();

  NodeContext& context_;
  bool draining_ = false;
  bool looking_ = false;
  bool watching_ = false;
  std::map<NodeId, int> silent_looks_;  ///< Of other nodes that are to drain, one after the other.
};

}  // namespace multiraft::cluster
