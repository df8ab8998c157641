#pragma once
// Creates the first range of the sharded keyspace, and gives ranges their keys that no split made.
//
//   leader of group 0        creates the first range when the cluster's version allows it
//   leader of such a range   claims its keys, by an entry in the log of that range. Before that the
//                            range owns no key and serves nobody.

#include <cstdint>
#include <vector>

#include "base/backoff.h"
#include "cluster/common/node_context.h"
#include "cluster/recovery/remnants.h"

namespace multiraft::cluster {

/// On the controller's executor. Idle once the range exists and owns its keys.
class RangeKeeper {
 public:
  /// Stays idle if the cluster has no keyspace.
  RangeKeeper(NodeContext& context, Remnants& remnants, bool has_keyspace);

  void on_registry() { look(); }
  /// This node has become the leader of the group.
  void on_leading(GroupId group);

 private:
  void look();
  void create(const std::vector<NodeId>& live);
  void look_again();
  void claim(GroupId group);
  void raise_and_claim(GroupId group, const SharedBytes& command);
  /// Calls `next` once the command is applied; after a failure the claim begins again.
  void write(GroupId group, SharedBytes command, Task next);
  void claim_later(GroupId group);

  NodeContext& context_;
  Remnants& remnants_;
  const bool has_keyspace_;
  bool busy_ = false;
  Backoff backoff_;
};

}  // namespace multiraft::cluster
