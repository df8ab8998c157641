#pragma once
// Asks the leader of a range for its measurements.

#include "cluster/common/range_stats.h"
#include "host/node_host.h"

namespace multiraft::cluster {

/// Any thread; `done` comes on `reply_on` within half a second. kNotFound: that node does not lead
/// the range, or has not measured it yet.
void ask_range_stats(host::NodeHost& host, NodeId leader, GroupId range, env::Executor& reply_on,
                     Callback<void(Result<RangeStats>)> done);

}  // namespace multiraft::cluster
