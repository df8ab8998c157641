#pragma once
// /metrics: this node's totals in Prometheus text format. Only etcd stores have series of their
// own, because a node may have ten thousand other groups.

#include <string>

#include "host/node_host.h"
#include "node/kv_node.h"

namespace multiraft::server {

/// What only the process around the node knows.
struct MetricsInput {
  NodeId node;
  int64_t uptime_ns = 0;
  int64_t started_unix_ns = 0;
  uint64_t http_connections_max = 0;
};

/// Any thread.
std::string render_metrics(node::KvNode& kv_node, const host::HostStats& host,
                           const MetricsInput& input);

}  // namespace multiraft::server
