#include "cluster/common/range_stats_query.h"

#include <utility>

#include "cluster/common/messages.h"

namespace multiraft::cluster {

void ask_range_stats(host::NodeHost& host, NodeId leader, GroupId range, env::Executor& reply_on,
                     Callback<void(Result<RangeStats>)> done) {
  constexpr int64_t kTimeoutNs = 500 * env::kMillisecond;
  host.ask(leader, wire::RequestKind::kAdmin, encode(AdminRequest(RangeStatsQuery{range})),
           kTimeoutNs, reply_on,
           [done = std::move(done)](const Result<SharedBytes>& answer) mutable {
             done(answer ? decode_range_stats(*answer) : Result<RangeStats>(answer.status()));
           });
}

}  // namespace multiraft::cluster
