#pragma once
// Decides whether every group of a node keeps accepting writes without it. A pure function.

#include "cluster/replication/replication_view.h"
#include "service/health/health.h"

namespace multiraft::service {

/// `replication` should be based on fresh reports. Whatever is unknown counts against the stop.
StopVerdict assess_stop(cluster::ReplicationView& replication, const StopRequest& request);

}  // namespace multiraft::service
