#pragma once
// Decides whether every group keeps accepting writes without a node or a zone. A pure function.

#include "cluster/replication/replication_view.h"
#include "service/health/health.h"
#include "service/health/zones.h"

namespace multiraft::service {

/// The node or zone must exist. `replication` should be based on fresh reports. Whatever is unknown
/// counts against the stop.
StopVerdict assess_stop(cluster::ReplicationView& replication, const Zones& zones,
                        const StopRequest& request);

}  // namespace multiraft::service
