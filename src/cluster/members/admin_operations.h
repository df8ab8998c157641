#pragma once
// Administrative requests in progress: creating a group, and removing a member in a cluster of
// version 1. Each is a command of the registry. The change continues even if nobody waits for it,
// also after a crash.

#include <cstdint>
#include <memory>
#include <vector>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

class LeaderHints;

/// On the controller's executor. Answers go to the executor given with the request.
class AdminOperations {
 public:
  AdminOperations(NodeContext& context, LeaderHints& leaders, int64_t timeout_ns)
      : context_(context), leaders_(leaders), timeout_ns_(timeout_ns) {}

  void create_group(GroupId group, std::vector<NodeId> nodes, env::Executor& reply_on,
                    Callback<void(Status)> done);
  void remove_member(GroupId group, NodeId node, env::Executor& reply_on,
                     Callback<void(Status)> done);

  /// For an existing group: `done` comes when its members know a leader.
  void await_leader(GroupId group, int64_t timeout_ns, Callback<void(Status)> done);

  void on_registry(const registry::RegistryView& view);
  void on_leader(GroupId group);
  /// This node has left the cluster, so the removal of its own replicas is complete.
  void on_removed();
  void fail_all(const Status& status);

 private:
  enum class For : uint8_t { kRegistry, kLeader, kRemoval };
  struct Waiting {
    uint64_t id = 0;
    For what = For::kRegistry;
    GroupId group;
    ReplicaId member;
    bool seen_leaving = false;  ///< Used by kRemoval.
    env::Executor* reply_on = nullptr;
    Callback<void(Status)> done;
  };

  void watch(Waiting& waiting, const registry::RegistryView& view, std::vector<uint64_t>& done,
             std::vector<uint64_t>& undone);
  void begin(const registry::RegistryCommand& command, GroupId group, For what,
             env::Executor& reply_on, Callback<void(Status)> done);
  void registered(uint64_t id, For what, const Outcome& outcome);
  Waiting* find(uint64_t id);
  void finish(uint64_t id, Status status);
  void expire(uint64_t id);
  void look_for_leader(uint64_t id);

  NodeContext& context_;
  LeaderHints& leaders_;
  const int64_t timeout_ns_;
  std::vector<std::unique_ptr<Waiting>> waiting_;
  uint64_t next_id_ = 1;
};

}  // namespace multiraft::cluster
