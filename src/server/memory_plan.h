#pragma once
// Divides the memory of a node among its caches and queues.

#include <cstdint>

namespace multiraft::server {

/// Limits for the whole node. From 512 MiB on they add up to at most 11/16 of the memory; the rest
/// is for memtables, idempotency keys, replicas and connections. Below 1,280 MiB, HTTP takes more
/// than its part under a load of large values.
struct MemoryPlan {
  uint64_t block_cache_bytes = 0;
  uint64_t watch_history_bytes = 0;
  /// For each of the three uses of HostOptions::buffer_bytes.
  uint64_t buffer_bytes = 0;
  uint64_t http_bytes = 0;             ///< KvNodeOptions::held_bytes_max.
  uint64_t http_bytes_per_worker = 0;  ///< At least what the largest request and its answer need.
  uint64_t http_backlog_bytes = 0;     ///< See http::Limits.
  uint64_t http_requests = 0;          ///< That wait for their answers.
  uint64_t etcd_bytes = 0;             ///< Connections and calls on the ports of etcd stores.
  uint64_t lock_bytes = 0;             ///< KvNodeOptions::lock_bytes_max.
  uint32_t read_threads_max = 0;       ///< KvNodeOptions::read_threads_max.
  uint32_t workers_max = 0;            ///< For a new state directory.
};

MemoryPlan plan_for_memory(uint64_t total_bytes);

}  // namespace multiraft::server
