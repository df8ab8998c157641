#pragma once
// Connects the measuring and splitting of ranges (upkeep/range_sizer.h) to the engine, the service,
// the controller, the log and the metrics.

#include <memory>
#include <vector>

#include "base/counter.h"
#include "server/metrics.h"
#include "service/node_service.h"
#include "upkeep/range_sizer.h"

namespace multiraft::server {

/// Must outlive the engine and the host.
class RangeUpkeep {
 public:
  explicit RangeUpkeep(kv::ChangeFeed& watch_feed) : feed_(meter_, watch_feed) {}

  /// For the engine. Passes all changes on to the watch feed.
  kv::ChangeFeed& feed() { return feed_; }
  /// Uses the node, host, controller and clock of `context`, and sets its functions about ranges.
  void start(service::NodeServiceContext& context, upkeep::SplitLimits limits);
  /// Before the host stops.
  void stop() { sizer_.reset(); }
  /// Any thread, after start().
  RangeMetrics metrics() const;

 private:
  std::vector<GroupId> local_ranges() const;
  void split(GroupId range, upkeep::SplitOrder order, Callback<void(Status)> done);

  upkeep::RangeMeter meter_;
  upkeep::MeteredFeed feed_;
  const service::NodeServiceContext* context_ = nullptr;
  Counter splits_by_size_;
  Counter splits_by_load_;
  std::unique_ptr<upkeep::RangeSizer> sizer_;
};

}  // namespace multiraft::server
