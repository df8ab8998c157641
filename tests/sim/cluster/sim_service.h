#pragma once
// What clients of a simulated node talk to: the service that the server puts behind its HTTP
// interface, and the upkeep that divides ranges which have grown too large.

#include <memory>

#include "env/env.h"
#include "node/node.h"
#include "service/node_service.h"
#include "service/watch/watch_feed.h"
#include "upkeep/range_sizer.h"

namespace multiraft::sim {

class SimService {
 public:
  /// All outlive it. `range_bytes_max`: a larger range is divided; 0: none is.
  SimService(NodeId id, node::Node& node, env::Environment& env, service::WatchFeed& feed,
             uint64_t range_bytes_max, int64_t look_ns);

  /// Before the node stops. The service stays until all callbacks are gone.
  void stop() { sizer_.reset(); }
  const service::RangeDirectory& ranges() const { return service_->ranges(); }
  /// Runs the task on the thread that the service is called on; never where the process ends first.
  void post(std::function<void(service::Service&)> task);

 private:
  upkeep::RangeMeter meter_;
  service::NodeServiceContext context_;
  env::Executor& executor_;
  std::unique_ptr<service::ColdReads> cold_reads_;
  std::unique_ptr<service::NodeService> service_;
  std::unique_ptr<upkeep::RangeSizer> sizer_;
};

}  // namespace multiraft::sim
