#pragma once
// The part of health that has to visit every group. A pure function of the registry and the
// reports.

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/replication/replication_view.h"
#include "service/health/health.h"
#include "service/health/zones.h"

namespace multiraft::service {

struct GroupCensus {
  Health health;  ///< Without the numbers and problems of nodes.
  bool has_lost_quorum = false;
  /// Groups that seem to have a leader although no node reports that it leads them.
  std::vector<GroupId> unreported;
  // -- Groups in which the node that takes the census votes.
  uint64_t own_behind = 0;  ///< They have a leader, and the voter here is not current.
  uint64_t own_leaderless = 0;
};

GroupCensus take_census(cluster::ReplicationView& replication, const Zones& zones, NodeId self);

/// The command that gives up the nodes that are down, and recovers their groups.
std::string recovery_command(cluster::ReplicationView& replication);

}  // namespace multiraft::service
