#pragma once
// Finds the nodes that serve a group without a replica on this node. Uses the registry, and gossip
// if the registry here is outdated or unreachable.

#include <cstdint>
#include <vector>

#include "base/task.h"
#include "env/executor.h"
#include "multiraft/types.h"
#include "registry/types.h"
#include "service/service.h"

namespace multiraft::service {

struct NodeServiceContext;

/// One per worker, on its thread.
class GroupFinder {
 public:
  /// How long "there is no such group" waits for a confirmation by the registry. Without one, the
  /// answer is what this node knows, and how old that is.
  static constexpr int64_t kRegistryPatienceNs = env::kSecond;

  /// Both must outlive this object.
  GroupFinder(const NodeServiceContext& context, env::Executor& executor)
      : context_(context), executor_(executor) {}

  /// `done` gets kWrongNode with the members, kNoSuchGroup, or kUnavailable: no node can serve the
  /// group now, or this node cannot find out.
  void find(GroupId group, Callback<void(Error)> done);
  /// The leader according to gossip; 0 if unknown or dead, or if the voters report that they have
  /// none.
  NodeId rumoured_leader(GroupId group) const;
  /// The same, but also 0 if this node has just lost its connection to the leader.
  NodeId likely_leader(GroupId group) const;

 private:
  class RegistryCheck;

  /// For a group in the registry: asks its members for the leader.
  void refer(GroupId group, Callback<void(Error)> done);
  Error not_here(const registry::GroupRecord& group, NodeId leader);
  /// Answers without asking other nodes, if possible. False if nothing is known.
  bool answer_if_known(GroupId group, Callback<void(Error)>& done);
  /// For a group that is missing in the registry here: the leader according to gossip, if any.
  std::vector<MemberAddress> rumoured(GroupId group) const;
  /// " (as of 12 s ago...)" if the registry is unreachable; otherwise empty.
  std::string age_text() const;
  /// "node 5 has no replica of group 7", with the age of this information.
  std::string missing_text(GroupId group) const;

  const NodeServiceContext& context_;
  env::Executor& executor_;
  uint64_t redirects_ = 0;
};

}  // namespace multiraft::service
