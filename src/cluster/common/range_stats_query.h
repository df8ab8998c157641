#pragma once
// Asks the leaders of ranges for their measurements.

#include "cluster/common/measurements.h"
#include "cluster/common/range_stats.h"
#include "host/node_host.h"

namespace multiraft::cluster {

/// Any thread; `done` comes on `reply_on` within half a second. kNotFound: that node does not lead
/// the range, or has not measured it yet.
void ask_range_stats(host::NodeHost& host, NodeId leader, GroupId range, env::Executor& reply_on,
                     Callback<void(Result<RangeStats>)> done);

/// Any thread; `done` comes on `reply_on`, and waits a second for each call. A node below cluster
/// version 7 is asked range by range, and refuses a query with `top`.
void ask_measurements(host::NodeHost& host, NodeId leader, const MeasurementsQuery& query,
                      env::Executor& reply_on, Callback<void(Result<Measurements>)> done);

}  // namespace multiraft::cluster
