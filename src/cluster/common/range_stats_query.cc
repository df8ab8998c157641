#include "cluster/common/range_stats_query.h"

#include <utility>

#include "cluster/common/ask.h"

namespace multiraft::cluster {
namespace {

/// Asks for the last of `ranges`, and then for the others. A node that hangs is waited for once.
void ask_one_by_one(host::NodeHost& host, NodeId leader, std::vector<GroupId> ranges,
                    Measurements found, env::Executor& reply_on,
                    Callback<void(Result<Measurements>)> done) {
  if (ranges.empty()) return done(std::move(found));
  const GroupId range = ranges.back();
  ranges.pop_back();
  auto next = [&host, leader, range, ranges = std::move(ranges), found = std::move(found),
               &reply_on, done = std::move(done)](Result<RangeStats> stats) mutable {
    if (stats) {
      found.push_back({range, std::move(*stats)});
    } else if (stats.status().code() != StatusCode::kNotFound) {
      ranges.clear();
    }
    ask_one_by_one(host, leader, std::move(ranges), std::move(found), reply_on, std::move(done));
  };
  ask_range_stats(host, leader, range, reply_on, std::move(next));
}

}  // namespace

void ask_range_stats(host::NodeHost& host, NodeId leader, GroupId range, env::Executor& reply_on,
                     Callback<void(Result<RangeStats>)> done) {
  constexpr int64_t kTimeoutNs = 500 * env::kMillisecond;
  ask_node(host, leader, RangeStatsQuery{range}, kTimeoutNs, reply_on, std::move(done));
}

void ask_measurements(host::NodeHost& host, NodeId leader, const MeasurementsQuery& query,
                      env::Executor& reply_on, Callback<void(Result<Measurements>)> done) {
  auto answered = [&host, leader, ranges = query.ranges, top = query.top, &reply_on,
                   done = std::move(done)](Result<Measurements> answer) mutable {
    const bool is_unknown = !answer && answer.status().code() == StatusCode::kInvalidArgument;
    if (!is_unknown || top > 0) return done(std::move(answer));
    ask_one_by_one(host, leader, std::move(ranges), {}, reply_on, std::move(done));
  };
  ask_node(host, leader, query, env::kSecond, reply_on, std::move(answered));
}

}  // namespace multiraft::cluster
