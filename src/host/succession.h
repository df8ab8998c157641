#pragma once
// The order in which members campaign when their leader's process has ended. All nodes compute the
// same one without messages, so two do not campaign at once; groups differ, which spreads leaders.

#include <cstddef>
#include <cstdint>
#include <span>

#include "multiraft/types.h"
#include "raft/raft.h"

namespace multiraft::host {

/// The replica on the node with the highest score goes first.
inline uint64_t succession_score(GroupId group, NodeId node) {
  // Rendezvous hashing: when a node goes away, only the groups that it came first in change.
  uint64_t x = group.value * 0x9e3779b97f4a7c15ULL + node.value;
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9ULL;
  x = (x ^ (x >> 27)) * 0x94d049bb133111ebULL;
  return x ^ (x >> 31);
}

/// Whom a leader prefers when it hands over: the member with the longer log, and among equals the
/// first in the order, so that its groups do not all go to one node. `best` may be null.
inline bool is_better_successor(GroupId group, const raft::MemberProgress& member,
                                const raft::MemberProgress* best) {
  if (best == nullptr) return true;
  if (member.match_index != best->match_index) return member.match_index > best->match_index;
  return succession_score(group, member.id.node()) > succession_score(group, best->id.node());
}

/// How many of `voters` come before `self`, not counting those on node `gone`.
inline size_t succession_rank(GroupId group, std::span<const ReplicaId> voters, ReplicaId self,
                              NodeId gone = NodeId()) {
  const uint64_t mine = succession_score(group, self.node());
  size_t rank = 0;
  for (const ReplicaId voter : voters) {
    if (voter == self || voter.node() == gone) continue;
    const uint64_t other = succession_score(group, voter.node());
    if (other > mine || (other == mine && voter < self)) ++rank;
  }
  return rank;
}

}  // namespace multiraft::host
