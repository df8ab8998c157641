#pragma once
// Finds the leaders of groups that have no replica on this node, so that clients can be sent there.

#include <map>
#include <vector>

#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"

namespace multiraft::cluster {

/// On the controller's executor. A result is only what a member of the group believes; the replica
/// there decides what it does with a request.
class LeaderHints {
 public:
  explicit LeaderHints(NodeContext& context) : context_(context) {}

  /// `done` gets the node that leads, or 0 if no member knows one, within a few heartbeats. Members
  /// are asked again if the last answer is older than a heartbeat, or if the node it names has died
  /// or left the group.
  void find(GroupId group, Callback<void(NodeId)> done);
  /// Answers another node: the leader according to the replica here.
  void answer(GroupId group, Callback<void(NodeId)> done);

 private:
  struct Hint {
    NodeId leader;
    env::MonotonicTime known_at;
    std::vector<Callback<void(NodeId)>> waiting;  ///< Not empty while members are being asked.
    uint64_t round = 0;                           ///< Number of the current inquiry.
    size_t open = 0;                              ///< Members that have not answered yet.
  };

  bool usable(const Hint& hint, const registry::GroupRecord& record);
  void ask(GroupId group, const registry::GroupRecord& record);
  void answered(GroupId group, uint64_t round, NodeId leader);

  NodeContext& context_;
  std::map<GroupId, Hint> hints_;
  uint64_t next_round_ = 1;
};

}  // namespace multiraft::cluster
