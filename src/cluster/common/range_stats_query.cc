#include "cluster/common/range_stats_query.h"

#include <utility>

#include "cluster/common/ask.h"

namespace multiraft::cluster {

void ask_range_stats(host::NodeHost& host, NodeId leader, GroupId range, env::Executor& reply_on,
                     Callback<void(Result<RangeStats>)> done) {
  constexpr int64_t kTimeoutNs = 500 * env::kMillisecond;
  ask_node(host, leader, RangeStatsQuery{range}, kTimeoutNs, reply_on, std::move(done));
}

}  // namespace multiraft::cluster
