#pragma once
// While the ServingGate is closed, logs what it waits for, and asks other nodes for the cluster
// version. A node that was down when the version rose thus serves even if group 0 has no leader.

#include <cstddef>
#include <string>

#include "cluster/common/address_publisher.h"
#include "cluster/common/node_context.h"
#include "cluster/lifecycle/serving_gate.h"

namespace multiraft::cluster {

/// On the controller's executor.
class VersionWatch {
 public:
  VersionWatch(NodeContext& context, const AddressPublisher& addresses, ServingGate& gate)
      : context_(context), addresses_(addresses), gate_(gate), started_(context.now()) {}

  /// Does nothing once the cluster has the minimum version.
  void start() { look(); }
  /// The response to a VersionCheck.
  Status check(uint32_t version) const;

 private:
  void look();
  void ask_next_node();

  NodeContext& context_;
  const AddressPublisher& addresses_;
  ServingGate& gate_;
  const env::MonotonicTime started_;
  std::string logged_;
  size_t turn_ = 0;
};

}  // namespace multiraft::cluster
