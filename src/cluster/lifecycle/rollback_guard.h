#pragma once
// Decides what a node does when others refuse it because its state directory is an older copy, or
// its disk has lost durable data (docs/adr/0010-state-rollback.md).
//
//   on_claim() --> do all groups of this node have a leader on another node?
//                    yes: give up the replicas
//                    no:  wait, then ask again about that group

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "cluster/common/address_publisher.h"
#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// On the controller's executor.
class RollbackGuard {
 public:
  /// `boot_count` is that of this node. `give_up` is called once, with a text for the log.
  RollbackGuard(NodeContext& context, const AddressPublisher& addresses, uint64_t boot_count,
                std::function<void(const Status&)> give_up)
      : context_(context),
        addresses_(addresses),
        boot_count_(boot_count),
        give_up_(std::move(give_up)),
        backoff_(context.timing.election_ns, 10 * context.timing.election_ns) {}

  /// Another node has shown that it knows a newer state of this node than this node has. Only the
  /// first call counts.
  void on_claim(const transport::StateRollback& rollback);

 private:
  /// Checks one group after the other, by asking one node after the other.
  struct Round {
    std::vector<GroupId> groups;
    std::vector<NodeId> nodes;
    size_t group = 0;
    size_t asked = 0;  ///< Nodes already asked about this group.
    size_t node = 0;   ///< Asked next: it knew the leader of the last group.
  };

  void begin_questions();
  /// Continues with the current group.
  void ask_others(std::shared_ptr<Round> round);
  void next_question(std::shared_ptr<Round> round);
  void answered(std::shared_ptr<Round> round, bool leader_known);
  void wait(std::shared_ptr<Round> round, const std::string& for_what);

  NodeContext& context_;
  const AddressPublisher& addresses_;
  const uint64_t boot_count_;
  const std::function<void(const Status&)> give_up_;
  Backoff backoff_;
  Status why_;
  bool told_ = false;
  bool waiting_reported_ = false;
};

}  // namespace multiraft::cluster
