#pragma once
// How a node learns that it, or one of its replicas, was removed, and how it informs other nodes.

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <atomic>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/common/address_publisher.h"
#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// What a registry says about a replica. "Removed" is always right, even in an old view.
MembershipStatus verdict_on(const registry::RegistryView& view, GroupId group, ReplicaId replica);

/// Checks whether this node is still a member of group 0. A removed member receives no messages any
/// more, so it has to ask. On the controller's executor.
class RemovalWatcher {
 public:
  /// `superseded`: group 0 was created again and this node must join the new one; may be called
  /// repeatedly. `removed`: the node has left the cluster. `replica_removed`: one of its replicas
  /// was removed from its group.
  RemovalWatcher(NodeContext& context, const AddressPublisher& addresses,
                 std::function<void(MembershipStatus)> removed,
                 std::function<void(GroupId, ReplicaId)> replica_removed,
                 std::function<void()> superseded)
      : context_(context),
        addresses_(addresses),
        removed_(std::move(removed)),
        replica_removed_(std::move(replica_removed)),
        superseded_(std::move(superseded)) {}

  void start();
  void on_registry(const registry::RegistryView& view);
  /// The configuration of group 0 that is applied here. Call it for each change, in order.
  void on_registry_conf(const raft::ConfState& conf);
  /// Another node claims that this replica was removed from its group. This may be wrong or even a
  /// lie, so other nodes are asked.
  void on_notice(GroupId group, ReplicaId replica);
  /// The answer to another node's inquiry. A node that may have been removed itself does not say
  /// "member": two removed nodes would otherwise contradict a lone survivor for ever.
  MembershipStatus testify(GroupId group, ReplicaId replica) const;

 private:
  void tick();
  bool wants_to_know();
  /// One inquiry: asks one node after the other until enough of them agree.
  struct Inquiry {
    GroupId group;
    ReplicaId replica;
    std::vector<NodeId> nodes;
    size_t next = 0;
    size_t removed = 0;  ///< Number of such answers.
    size_t member = 0;
    MembershipStatus verdict = MembershipStatus::kUnknown;
  };

  void ask();
  void inquire(GroupId group, ReplicaId replica);
  void next_question(std::shared_ptr<Inquiry> inquiry);
  void answered(std::shared_ptr<Inquiry> inquiry, const Result<MembershipStatus>& verdict);
  void weigh_doubt(const Inquiry& inquiry);
  void end(const Inquiry& inquiry);
  void on_revoked();
  void gone(MembershipStatus verdict);

  NodeContext& context_;
  const AddressPublisher& addresses_;
  const std::function<void(MembershipStatus)> removed_;
  const std::function<void(GroupId, ReplicaId)> replica_removed_;
  const std::function<void()> superseded_;
  env::MonotonicTime leader_seen_;
  bool is_in_conf_ = true;
  bool leaving_ = false;
  bool learner_ = false;
  absl::flat_hash_set<uint64_t> asking_;  ///< Replicas with a running inquiry.
  /// Some node says that this one was removed, and no leader of group 0 confirms its registry.
  bool in_doubt_ = false;
  bool gone_ = false;
  uint64_t ticks_ = 0;
};

/// Tells removed replicas that they were removed. Otherwise their messages would disturb the
/// remaining members (trap 11). Rate-limited.
class RemovalNotices {
 public:
  explicit RemovalNotices(NodeContext& context) : context_(context) {}

  /// A message from `from` made no sense here. There may be many calls. Any thread.
  void on_stray(GroupId group, NodeId node, ReplicaId from);
  /// At the leader of group 0, after it has removed replicas. On the controller's executor.
  void on_registry_change(const registry::RegistryView& before,
                          const registry::RegistryView& after);

 private:
  void consider(GroupId group, NodeId node, ReplicaId replica);
  void send(GroupId group, NodeId node, ReplicaId replica);

  NodeContext& context_;
  std::atomic<int> waiting_{0};
  absl::flat_hash_map<uint64_t, env::MonotonicTime> told_;  ///< By replica.
};

}  // namespace multiraft::cluster
