#include "sim_service.h"

#include <utility>
#include <vector>

#include "base/limits.h"
#include "base/memory_budget.h"

namespace multiraft::sim {
namespace {

constexpr int64_t kColdReadTimeoutNs = 5 * env::kSecond;
/// For what clients read at a time. A page reserves 4 MiB.
constexpr size_t kBudgetBytes = 256 * limits::kMiB;

/// As the server does it.
std::vector<GroupId> ranges_of(NodeId id, const registry::RegistryView& view) {
  std::vector<GroupId> ranges;
  view.ranges().for_each([&](const registry::RangeEntry& range) {
    const registry::GroupRecord* record = view.group(range.group);
    if (record && record->member_on(id)) ranges.push_back(range.group);
  });
  return ranges;
}

}  // namespace

SimService::SimService(NodeId id, node::Node& node, env::Environment& env, service::WatchFeed& feed,
                       uint64_t range_bytes_max, int64_t look_ns)
    : executor_(node.host().executor(0)) {
  context_.node = id;
  context_.host = &node.host();
  context_.controller = &node.controller();
  context_.clock = &env.clock();
  cold_reads_ = std::make_unique<service::ColdReads>(node.host().pool(), env.clock(), executor_,
                                                     kColdReadTimeoutNs);
  context_.cold_reads = cold_reads_.get();
  context_.watch_feed = &feed;
  context_.registry_silence_ns = [&node] { return node.gossip().registry_silence_ns(); };
  for (uint32_t i = 0; i < node.host().workers(); ++i) {
    context_.read_slices.push_back(std::make_unique<service::ReadSlices>(node.host().executor(i)));
  }
  service_ = std::make_unique<service::NodeService>(context_, executor_);
  service_->set_budget(std::make_shared<MemoryBudget>(kBudgetBytes));
  if (range_bytes_max == 0) return;
  upkeep::RangeSizerOptions options;
  options.node = id;
  options.limits.bytes_max = range_bytes_max;
  options.interval_ns = look_ns;
  options.idle_interval_ns = 0;
  options.ranges = [id, &node] { return ranges_of(id, *node.controller().view()); };
  options.split = [&node](GroupId range, upkeep::SplitOrder order, Callback<void(Status)> done) {
    node.controller().split_range(range, std::move(order.key), node.host().executor(0),
                                  std::move(done));
  };
  sizer_ = std::make_unique<upkeep::RangeSizer>(std::move(options), node.host(), env.clock(),
                                                meter_, node.controller().range_stats());
}

void SimService::post(std::function<void(service::Service&)> task) {
  executor_.post([this, task = std::move(task)] { task(*service_); });
}

}  // namespace multiraft::sim
