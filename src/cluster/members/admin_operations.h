#pragma once
// Administrative requests in progress: creating a group, and removing a member in a cluster of
// version 1. Each is a command of the registry. The change continues even if nobody waits for it,
// also after a crash.

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/common/node_context.h"

namespace multiraft::cluster {

class LeaderHints;

/// On the controller's executor. `done` must not call this object: it is meant to post the answer.
class AdminOperations {
 public:
  AdminOperations(NodeContext& context, LeaderHints& leaders, int64_t timeout_ns)
      : context_(context), leaders_(leaders), timeout_ns_(timeout_ns) {}

  void create_group(GroupId group, std::vector<NodeId> nodes,
                    const std::optional<registry::Requester>& requester,
                    Callback<void(Status)> done);
  void remove_member(GroupId group, NodeId node, Callback<void(Status)> done);

  /// For an existing group: `done` is posted when its members know a leader.
  void await_leader(GroupId group, int64_t timeout_ns, Callback<void(Status)> done);

  void on_registry(const registry::RegistryView& view);
  void on_leader(GroupId group);
  /// This node has left the cluster, so the removal of its own replicas is complete.
  void on_removed();
  void fail_all(const Status& status);

 private:
  enum class For : uint8_t { kRegistry, kLeader, kRemoval };
  struct Waiting {
    For what = For::kRegistry;
    GroupId group;
    Callback<void(Status)> done;
    ReplicaId member = {};
    bool seen_leaving = false;  ///< Used by kRemoval.
  };

  void begin(const std::optional<registry::Requester>& requester,
             const registry::RegistryCommand& command, GroupId group, For what,
             Callback<void(Status)> done);
  /// Returns the id of the request.
  uint64_t admit(Waiting waiting, int64_t timeout_ns);
  void registered(uint64_t id, For what, const Outcome& outcome);
  std::vector<uint64_t> waiting_for(For what) const;
  void finish(uint64_t id, Status status);
  void expire(uint64_t id);
  void look_for_leader(uint64_t id);

  NodeContext& context_;
  LeaderHints& leaders_;
  const int64_t timeout_ns_;
  std::map<uint64_t, Waiting> waiting_;  ///< By id.
  uint64_t next_id_ = 1;
};

}  // namespace multiraft::cluster
