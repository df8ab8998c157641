#include "upkeep/range_upkeep.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/coverage.h"
#include "cluster/common/range_stats_query.h"
#include "cluster/controller.h"

namespace multiraft::upkeep {

void RangeUpkeep::start(RangeSizerOptions options, host::NodeHost& host,
                        cluster::Controller& controller) {
  host_ = &host;
  controller_ = &controller;
  options.entity_of = [this](std::string_view key) {
    const auto view = controller_->view();
    const placement::Rule& rule = view->rule_set().governing(key, std::string(key) + '\0');
    return EntityRule{rule.delimiter, rule.depth};
  };
  listed_view_ = std::make_shared<const registry::RegistryView>();
  options.changed_ranges = std::bind_front(&RangeUpkeep::changed_ranges, this, options.node);
  options.count_ranges = [this] { return controller_->view()->ranges().size(); };
  options.split = std::bind_front(&RangeUpkeep::split, this);
  options.has_spare_node = [this](GroupId range) {
    const auto view = controller_->view();
    const registry::GroupRecord* record = view->group(range);
    return record && std::ranges::any_of(view->nodes(), [&](const registry::NodeRecord& node) {
             return node.state == registry::NodeState::kMember && !record->member_on(node.id);
           });
  };
  options.ask_if_full = [this](GroupId range, NodeId leader, Callback<void(bool)> done) {
    cluster::ask_range_stats(
        *host_, leader, range, host_->executor(0),
        [done = std::move(done)](const Result<cluster::RangeStats>& stats) mutable {
          const bool is_full = stats && stats->is_full;
          if (is_full) MR_COVERAGE("upkeep: a follower learns that its range is full");
          done(is_full);
        });
  };
  options.on_full = [this](GroupId range, const cluster::RangeStats& stats) {
    MR_COVERAGE("upkeep: a range is full");
    MR_ASSERT(!stats.not_split.empty());
    env_.event_log().warn("range too large", {{"range", to_string(range)},
                                              {"size_bytes", std::to_string(stats.size_bytes)},
                                              {"not_split", stats.not_split.back()}});
  };
  sizer_ = std::make_unique<RangeSizer>(std::move(options), host, env_.clock(), meter_,
                                        controller.range_stats());
}

std::vector<ListedRange> RangeUpkeep::changed_ranges(NodeId node) {
  std::vector<ListedRange> ranges;
  const auto before = std::exchange(listed_view_, controller_->view());
  registry::RegistryView::for_each_change(*before, *listed_view_, [&](GroupId id) {
    const registry::GroupRecord* record = listed_view_->group(id);
    const bool is_here =
        record && record->range && !record->is_reserved() && record->member_on(node) != nullptr;
    ranges.push_back({id, is_here ? record->range->version : 0, is_here});
  });
  return ranges;
}

void RangeUpkeep::split(GroupId range, SplitOrder order, Callback<void(Status)> done) {
  const bool by_size = order.reason == SplitOrder::Reason::kSize;
  controller_->split_automatically(
      range, std::move(order.key), host_->executor(0),
      [this, range, by_size, done = std::move(done),
       stats = controller_->range_stats().find(range).value_or(cluster::RangeStats())](
          Status status) mutable {
        if (status) {
          (by_size ? splits_by_size_ : splits_by_load_).add();
          env_.event_log().info(
              "range split",
              {{"range", to_string(range)},
               {"reason", by_size ? "size" : "load"},
               {"size_bytes", std::to_string(stats.size_bytes)},
               {"ops_per_s", std::to_string(stats.writes_per_s + stats.reads_per_s)}});
        }
        done(std::move(status));
      });
}

RangeMetrics RangeUpkeep::metrics() const {
  MR_ASSERT(controller_ != nullptr);
  RangeMetrics metrics;
  metrics.splits_by_size = splits_by_size_.value();
  metrics.splits_by_load = splits_by_load_.value();
  for (const auto& [range, stats] : controller_->range_stats().all()) {
    metrics.full += stats.is_full ? 1 : 0;
    metrics.bytes_max = std::max(metrics.bytes_max, stats.size_bytes);
    metrics.ops_per_s_max = std::max(metrics.ops_per_s_max, stats.writes_per_s + stats.reads_per_s);
  }
  return metrics;
}

}  // namespace multiraft::upkeep
