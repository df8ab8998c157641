#pragma once
// /metrics: this node's totals in Prometheus text format. No label contains a group, because a node
// may have ten thousand of them.

#include <optional>
#include <string>

#include "cluster/common/merge_meter.h"
#include "cluster/placer/placement_board.h"
#include "etcd/store/stores.h"
#include "host/node_host.h"
#include "node/kv_node.h"
#include "nodes/gossip/agent.h"
#include "registry/operation.h"

namespace multiraft::server {

struct MetricsInput {
  NodeId node;
  host::HostStats host;
  node::KvNodeStats kv;
  etcd::StoresStats stores;
  uint64_t stores_full = 0;
  uint64_t ranges = 0;
  uint64_t range_splits = 0;
  cluster::MergeStats merges;
  cluster::PlacementStats placement;
  registry::OperationTable operations;
  int64_t uptime_ns = 0;
  int64_t started_unix_ns = 0;
  int64_t clock_error_ns = 0;  ///< See nodes::ClusterClock::own_error_ns().
  std::string version;
  uint32_t cluster_version = 0;
  uint64_t campaigns = 0;  ///< Both as in node::ElectionCounts.
  uint64_t new_leaders = 0;
  uint64_t http_connections_max = 0;
  uint64_t log_lines_lost = 0;
  std::optional<nodes::gossip::AgentStats> gossip;  ///< nullopt: gossip is off.
};

/// Any thread.
std::string render_metrics(const MetricsInput& input);

}  // namespace multiraft::server
