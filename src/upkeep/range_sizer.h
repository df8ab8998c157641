#pragma once
// Measures ranges, and splits those that are too large or too busy.

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "cluster/common/range_stats.h"
#include "env/clock.h"
#include "host/node_host.h"
#include "multiraft/types.h"
#include "upkeep/pins/pin_keeper.h"
#include "upkeep/range_meter.h"
#include "upkeep/split_policy.h"

namespace multiraft::upkeep {

struct ListedRange {
  GroupId id;
  uint64_t version = 0;  ///< Of its boundaries.
  bool is_here = true;   ///< False if this node has no replica of it, or not any more.
};

/// Except for `entity_of` and `thread_busy_ns`, the functions are called on executor 0 of the host,
/// and must call `done` there, even after an error.
struct RangeSizerOptions {
  NodeId node;
  SplitLimits limits;
  EntityLookup entity_of;
  int64_t interval_ns = env::kSecond;
  int64_t idle_interval_ns = 3 * env::kSecond;  ///< For ranges without traffic.
  /// For so many ranges each, the node adds one interval to the pause between two visits of a quiet
  /// range, and its splits by size wait longer for each other.
  size_t ranges_per_slowdown = 250;
  /// The ranges that may have changed since the previous call; at the first call, all of them.
  std::function<std::vector<ListedRange>()> changed_ranges;
  /// The number of ranges in the cluster, with which the default of `limits` grows.
  std::function<size_t()> count_ranges = [] { return size_t{0}; };
  std::function<void(GroupId range, SplitOrder order, Callback<void(Status)> done)> split;
  /// Asks the leader whether the range is full; false without an answer. May be null.
  std::function<void(GroupId range, NodeId leader, Callback<void(bool)> done)> ask_if_full;
  /// Called by each worker while a range is busy; see WorkerUse::add(). Null: all count as idle.
  std::function<int64_t()> thread_busy_ns;
  /// True if some node has no replica of the range, and so could take a half. May be null.
  std::function<bool(GroupId range)> has_spare_node;
  /// A range that this node leads has become full. May be null.
  std::function<void(GroupId range, const cluster::RangeStats& stats)> on_full;
  uint64_t history_bytes_max = UINT64_MAX;  ///< For the saved rows of one range.
  std::function<KeptHistory(GroupId range)> kept_history = [](GroupId) { return KeptHistory(); };
};

/// One per node. Visits its ranges a few at a time, and reads sizes and keys on the pool. Keeps
/// the measurements of those that it leads in `stats`, and marks the full ones in `meter`, whoever
/// leads them. A range that is still too large after a split is found at the next visit.
///
/// Its cost follows the traffic rather than the number of ranges: a node with many ranges visits
/// the quiet ones less often. Splits by size start together, because each split makes all members
/// flush their whole engine, and simultaneous splits share these flushes.
class RangeSizer {
 public:
  /// All must outlive this object. Starts to work at once.
  RangeSizer(RangeSizerOptions options, host::NodeHost& host, const env::Clock& clock,
             RangeMeter& meter, cluster::RangeStatsTable& stats);
  /// Destroy it before the host stops, and not on one of the host's threads.
  ~RangeSizer();
  RangeSizer(const RangeSizer&) = delete;
  RangeSizer& operator=(const RangeSizer&) = delete;

 private:
  class Work;
  std::shared_ptr<Work> work_;
};

}  // namespace multiraft::upkeep
