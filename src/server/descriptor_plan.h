#pragma once
// Divides the process's file descriptors, so that connections, whose number depends on others,
// never use up those that the log and the engine need.

#include <cstddef>
#include <cstdint>

namespace multiraft::server {

struct DescriptorPlan {
  int engine_files_max = 0;         ///< Table files kept open by RocksDB.
  size_t raft_connections_max = 0;  ///< From and to other nodes.
  /// From each worker to each other node, for requests that are forwarded.
  size_t forward_connections_max = 0;
  size_t http_connections_max = 0;  ///< Clients that are served.
  size_t http_probes_max = 0;       ///< More clients, for probes and refusals.
  size_t etcd_descriptors_max = 0;  ///< Ports of etcd stores, and their clients.
};

/// `limit`: the limit for open files (RLIMIT_NOFILE). `engine_files`: what the operator wants the
/// engine to have, which gets at most half of the limit; 0: the default. `serves_etcd`: the
/// ports of stores get half of what is left for clients, and all that HTTP does not need.
/// `memory_bytes`: the node's memory, with which the default of the engine grows.
DescriptorPlan plan_for_descriptors(uint64_t limit, uint32_t workers, uint32_t engine_files = 0,
                                    bool serves_etcd = false, uint64_t memory_bytes = 0);

/// Below this limit clients are noticeably restricted, and the operator is warned.
inline constexpr uint64_t kDescriptorsComfortable = 8'192;

}  // namespace multiraft::server
