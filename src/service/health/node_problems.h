#pragma once
// The part of health that concerns nodes: whether they respond, and what they report about
// themselves.

#include <vector>

#include "cluster/replication/replication_view.h"
#include "service/health/health.h"
#include "service/service.h"

namespace multiraft::service {

/// Counts the nodes, and adds their problems. `has_lost_quorum`: some group has no live majority.
/// The advice also depends on the problems of groups and of the registry, so add those first.
void assess_nodes(const std::vector<NodeInfo>& known, cluster::ReplicationView& replication,
                  bool has_lost_quorum, Health& health);

}  // namespace multiraft::service
