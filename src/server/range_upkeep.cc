#include "server/range_upkeep.h"

#include <algorithm>
#include <string>
#include <utility>

#include "cluster/common/range_stats_query.h"
#include "server/logging.h"

namespace multiraft::server {

void RangeUpkeep::start(service::NodeServiceContext& context, upkeep::SplitLimits limits) {
  context_ = &context;
  context.on_range_read = std::bind_front(&upkeep::RangeMeter::count_read, &meter_);
  context.is_range_full = std::bind_front(&upkeep::RangeMeter::is_full, &meter_);
  upkeep::RangeSizerOptions options;
  options.node = context.node;
  options.limits = limits;
  options.entity_of = [this](std::string_view key) {
    const auto view = context_->controller->view();
    const placement::Rule& rule = view->rule_set().governing(key, std::string(key) + '\0');
    return upkeep::EntityRule{rule.delimiter, rule.depth};
  };
  options.ranges = [this] { return local_ranges(); };
  options.split = std::bind_front(&RangeUpkeep::split, this);
  options.ask_if_full = [this](GroupId range, NodeId leader, Callback<void(bool)> done) {
    cluster::ask_range_stats(
        *context_->host, leader, range, context_->host->executor(0),
        [done = std::move(done)](const Result<cluster::RangeStats>& stats) mutable {
          done(stats && stats->is_full);
        });
  };
  options.on_full = [](GroupId range, const cluster::RangeStats& stats) {
    log_event(Severity::kWarn, "range too large",
              {{"range", to_string(range)},
               {"size_bytes", std::to_string(stats.size_bytes)},
               {"not_split", stats.not_split.back()}});
  };
  sizer_ = std::make_unique<upkeep::RangeSizer>(std::move(options), *context.host, *context.clock,
                                                meter_, context.controller->range_stats());
}

std::vector<GroupId> RangeUpkeep::local_ranges() const {
  std::vector<GroupId> ranges;
  const auto view = context_->controller->view();
  if (view->range_count_of(context_->node) == 0) return ranges;
  view->ranges().for_each([&](const registry::RangeEntry& range) {
    const registry::GroupRecord* record = view->group(range.group);
    if (record && record->member_on(context_->node)) ranges.push_back(range.group);
  });
  return ranges;
}

void RangeUpkeep::split(GroupId range, upkeep::SplitOrder order, Callback<void(Status)> done) {
  cluster::Controller& controller = *context_->controller;
  const bool by_size = order.reason == upkeep::SplitOrder::Reason::kSize;
  controller.split_range(
      range, std::move(order.key), context_->host->executor(0),
      [this, range, by_size, done = std::move(done),
       stats = controller.range_stats().find(range).value_or(cluster::RangeStats())](
          Status status) mutable {
        if (status) {
          (by_size ? splits_by_size_ : splits_by_load_).add();
          log_event(Severity::kInfo, "range split",
                    {{"range", to_string(range)},
                     {"reason", by_size ? "size" : "load"},
                     {"size_bytes", std::to_string(stats.size_bytes)},
                     {"ops_per_s", std::to_string(stats.writes_per_s + stats.reads_per_s)}});
        }
        done(std::move(status));
      });
}

RangeMetrics RangeUpkeep::metrics() const {
  RangeMetrics metrics;
  metrics.splits_by_size = splits_by_size_.value();
  metrics.splits_by_load = splits_by_load_.value();
  for (const auto& [range, stats] : context_->controller->range_stats().all()) {
    metrics.full += stats.is_full ? 1 : 0;
    metrics.bytes_max = std::max(metrics.bytes_max, stats.size_bytes);
    metrics.ops_per_s_max = std::max(metrics.ops_per_s_max, stats.writes_per_s + stats.reads_per_s);
  }
  return metrics;
}

}  // namespace multiraft::server
