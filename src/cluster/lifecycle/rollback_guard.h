#pragma once
// Decides what a node does when others refuse it because its state directory is an older copy, or
// its disk has lost durable data (docs/adr/0010-state-rollback.md).
//
//   on_claim() --> do all groups of this node have a leader on another node?
//                    yes: give up the replicas
//                    no:  wait, then ask again about that group

#include <cstdint>
#include <vector>

#include "cluster/common/address_publisher.h"
#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// On the controller's executor.
class RollbackGuard {
 public:
  /// `boot_count` is that of this node. The result is ControllerListener::on_state_rollback().
  RollbackGuard(NodeContext& context, const AddressPublisher& addresses, uint64_t boot_count)
      : context_(context),
        addresses_(addresses),
        boot_count_(boot_count),
        backoff_(context.timing.election_ns, 10 * context.timing.election_ns) {}

  /// Another node has shown that it knows a newer state of this node than this node has. Only the
  /// first call counts.
  void on_claim(const transport::StateRollback& rollback);

 private:
  /// Continues with the current group.
  void ask_others();
  /// Checks one group after the other, by asking one node after the other.
  void next_question();
  void wait(GroupId group);

  NodeContext& context_;
  const AddressPublisher& addresses_;
  const uint64_t boot_count_;
  Backoff backoff_;
  Status why_;  ///< Ok before the first claim.
  std::vector<GroupId> groups_;
  std::vector<NodeId> nodes_;
  size_t group_ = 0;
  size_t asked_ = 0;  ///< Nodes already asked about this group.
  size_t node_ = 0;   ///< Asked next: it knew the leader of the last group.
  bool waiting_reported_ = false;
};

}  // namespace multiraft::cluster
