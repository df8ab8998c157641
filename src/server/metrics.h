#pragma once
// /metrics: this node's totals in Prometheus text format. No label contains a group, because a node
// may have ten thousand of them.

#include <optional>
#include <string>

#include "cluster/common/merge_meter.h"
#include "cluster/placer/placement_board.h"
#include "host/node_host.h"
#include "kv/kv_engine.h"
#include "nodes/gossip/agent.h"
#include "registry/operation.h"

namespace multiraft::server {

/// About the ranges that this node leads.
struct RangeMetrics {
  uint64_t splits_by_size = 0;
  uint64_t splits_by_load = 0;
  uint64_t full = 0;
  uint64_t bytes_max = 0;
  uint64_t ops_per_s_max = 0;
};

struct MetricsInput {
  NodeId node;
  host::HostStats host;
  kv::KvEngineStats engine;
  uint64_t cold_reads = 0;
  uint64_t watch_history_bytes = 0;  ///< From service::WatchFeed.
  uint64_t ranges = 0;
  uint64_t range_splits = 0;
  RangeMetrics led_ranges;
  cluster::MergeStats merges;
  cluster::PlacementStats placement;
  registry::OperationTable operations;
  uint64_t states_equal = 0;  ///< From upkeep::StateComparer.
  uint64_t states_different = 0;
  int64_t uptime_ns = 0;
  uint64_t http_connections_max = 0;
  uint64_t log_lines_lost = 0;
  std::optional<nodes::gossip::AgentStats> gossip;  ///< nullopt: gossip is off.
};

/// Any thread.
std::string render_metrics(const MetricsInput& input);

}  // namespace multiraft::server
