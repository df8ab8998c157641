#pragma once
// Finds the groups that have all the voters that they should have, but would stop with one node.

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/replication/replication_view.h"
#include "service/health/problem.h"
#include "service/name_list.h"

namespace multiraft::service {

/// Its problems are notices, because an operator may want a small group or a small cluster.
class VoterCensus {
 public:
  explicit VoterCensus(cluster::ReplicationView& replication);

  void visit(const registry::GroupRecord& group, const cluster::GroupReplication& now);
  void report(std::vector<Problem>& problems) const;

 private:
  /// The argument of `member set` that gives the group as many copies as the nodes allow.
  std::string more_members(const registry::GroupRecord& group) const;

  cluster::ReplicationView& replication_;
  const uint32_t nodes_;  ///< Those that stay, but at most three.
  NameList small_;        ///< Explicit groups that could have more copies or voters.
  std::string members_;   ///< For the first of them.
  NameList paired_;       ///< In a cluster of two nodes: the groups in which both vote.
};

}  // namespace multiraft::service
