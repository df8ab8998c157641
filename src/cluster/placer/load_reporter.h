#pragma once
// Describes this node and the ranges that it leads to the leader of group 0.

#include <set>

#include "base/latency_buckets.h"
#include "cluster/common/node_context.h"
#include "cluster/common/range_stats.h"
#include "cluster/placer/placement_options.h"

namespace multiraft::cluster {

/// On the controller's executor.
class LoadReporter {
 public:
  LoadReporter(NodeContext& context, const PlacementOptions& options, const RangeStatsTable& stats)
      : context_(context), options_(options), stats_(stats) {}

  void on_leading(GroupId range) { led_.insert(range); }
  /// Reports a limited number of ranges, starting with `from`.
  void report(GroupId from, Callback<void(const NodeLoad&)> done);

 private:
  NodeLoad describe_node() const;
  LedRange describe_range(const host::ReplicaStatus& status) const;
  void measure_syncs();

  NodeContext& context_;
  const PlacementOptions& options_;
  const RangeStatsTable& stats_;
  std::set<GroupId> led_;     ///< Ranges that this node leads, or has led since their last report.
  LatencyBuckets syncs_;      ///< At the last report.
  uint64_t sync_us_p99_ = 0;  ///< Between the last two reports; 0: there were no syncs.
};

}  // namespace multiraft::cluster
