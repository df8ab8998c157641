#pragma once
// A node that has been away serves nothing until it knows which of its replicas are still valid
// (docs/adr/0037-one-recovery.md).

#include <cstdint>
#include <utility>
#include <vector>

#include "cluster/common/address_publisher.h"
#include "cluster/common/node_context.h"
#include "cluster/lifecycle/removal_watcher.h"
#include "cluster/members/replica_reconciler.h"

namespace multiraft::cluster {

/// The check has two steps, and neither is enough alone:
///  1. It asks the other nodes about this node's replica of group 0. Lost nodes that return
///     together elect a leader of the former group 0, so only a survivor can tell them.
///  2. It catches up with group 0, which knows the groups that were recovered or deleted.
/// If nobody objects and group 0 has no leader, the node serves all the same: groups do not depend
/// on the registry. On the controller's executor.
class ReturnCheck {
 public:
  /// `passed` is called after each check that lets the node serve.
  ReturnCheck(NodeContext& context, const AddressPublisher& addresses,
              const ReplicaReconciler& replicas, RemovalWatcher& removal, Task passed)
      : context_(context),
        addresses_(addresses),
        replicas_(replicas),
        removal_(removal),
        passed_(std::move(passed)) {}

  /// `returns`: the node has replicas from an earlier life in this cluster.
  void start(bool returns);
  /// Stops serving, and checks again.
  void check();
  /// Call this when replicas were created or destroyed.
  void on_replicas();
  bool is_serving() const { return is_serving_; }

 private:
  void tick();
  void ask_silent_node();
  void ask_everybody();
  void judge(ReplicaId asked_about, const Answers<Result<MembershipStatus>>& answers);
  void read_registry(uint64_t round);
  void await_registry(uint64_t round, env::MonotonicTime since, bool is_disputed);
  void ask_again_soon();
  void pass();
  void extend();

  NodeContext& context_;
  const AddressPublisher& addresses_;
  const ReplicaReconciler& replicas_;
  RemovalWatcher& removal_;
  Task passed_;
  bool is_serving_ = false;
  uint64_t round_ = 0;  ///< Answers and timers of earlier rounds are ignored.
  env::MonotonicTime serves_until_;
  std::vector<GroupId> barred_;  ///< Their replicas here are outdated; ascending.
  NodeId last_asked_;
  bool is_asking_silent_ = false;
};

}  // namespace multiraft::cluster
