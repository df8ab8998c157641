#pragma once
// Finds the nodes that serve a group without a replica on this node. Uses the registry, and gossip
// if the registry here is outdated or unreachable.

#include <cstdint>
#include <span>
#include <utility>

#include "base/range_groups.h"
#include "base/task.h"
#include "env/executor.h"
#include "host/patience.h"
#include "multiraft/types.h"
#include "registry/types.h"
#include "service/service.h"
#include "service/txn/stuck_lock.h"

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
  /// What a request is about.
  enum Subject : uint8_t { kGroup, kKeys };
  /// Answers a request that has failed here with `status`. kNotFound means that there is no
  /// replica, and then find() gives the error.
  template <class T>
  void refuse(Subject subject, GroupId group, const Status& status, Callback<void(Reply<T>)> done,
              const Position& position = {}) {
    if (host::is_only_here(status)) {
      return done({name_others(subject, group, status, position.leader), position});
    }
    if (status.code() != StatusCode::kNotFound) {
      const std::string_view reason = host::is_leaderless(status) ? kNoLeader
                                      : is_stuck_lock(status)     ? kStuckLock
                                                                  : "";
      return done({Error{status.code(), status.message(), {}, reason}, position});
    }
    find(group, [subject, group, done = std::move(done)](Error error) mutable {
      // A range may be merged into another just after a request has found it in the index.
      const bool is_merged = is_range_group(group) && error.code == StatusCode::kNoSuchGroup;
      done({subject == kKeys && is_merged ? range_moved() : std::move(error)});
    });
  }
  /// The leader according to gossip; 0 if unknown or dead, or if the voters report that they have
  /// none.
  NodeId rumoured_leader(GroupId group) const;
  /// The same, but also 0 if this node has just lost its connection to the leader.
  NodeId likely_leader(GroupId group) const;

 private:
  /// Adds the members that may serve a request which only the replica here has refused.
  Error name_others(Subject subject, GroupId group, const Status& why, NodeId leader);
  /// For a group in the registry: asks its members for the leader.
  void refer(GroupId group, Callback<void(Error)> done);
  /// The next step, in which a member may also ask the others whether they have the state.
  void refer_with_hint(GroupId group, NodeId leader, Callback<void(Error)> done);
  Error not_here(GroupId id, NodeId leader, std::span<const NodeId> with_state, uint64_t turn);
  /// Answers without asking other nodes, if possible. False if nothing is known.
  bool answer_if_known(GroupId group, Callback<void(Error)>& done);
  /// " (as of 12 s ago...)" if the registry is unreachable; otherwise empty.
  std::string age_text() const;
  /// "node 5 has no replica of group 7", with the age of this information.
  std::string missing_text(GroupId group) const;

  const NodeServiceContext& context_;
  env::Executor& executor_;
  uint64_t redirects_ = 0;
};

}  // namespace multiraft::service
