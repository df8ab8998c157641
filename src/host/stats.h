#pragma once
// Counters of a host, for metrics.

#include <cstdint>
#include <optional>

#include "base/latency_buckets.h"
#include "host/disk/disk_guard.h"
#include "log/log.h"
#include "transport/transport.h"

namespace multiraft::host {

/// Sums over all workers of the node since the process started.
struct HostStats {
  uint64_t groups = 0;
  uint64_t groups_led = 0;
  uint64_t groups_without_leader = 0;
  uint64_t groups_unfilled = 0;  ///< Wait for their first snapshot.
  uint64_t groups_hibernating = 0;
  uint64_t worker_threads = 0;  ///< Those that are in use now.
  uint64_t turns = 0;
  uint64_t groups_visited = 0;  ///< By turns; divided by turns: batching.
  uint64_t entries_applied = 0;
  uint64_t writes = 0;  ///< From clients of this node and forwarded from other nodes.
  uint64_t reads = 0;
  /// Requests that were admitted and have no answer yet.
  uint64_t writes_waiting = 0, write_bytes_waiting = 0, reads_waiting = 0;
  uint64_t writes_forwarded = 0;  ///< To leaders on other nodes.
  uint64_t stray_messages = 0;    ///< For replicas that this node does not have.
  /// Entries and forwarded commands that arrived in intact frames but failed their own checksums.
  uint64_t checksum_failures = 0;
  uint64_t replicas_stopped = 0;     ///< Replicas that serve nobody any more.
  uint64_t replicas_to_upgrade = 0;  ///< Stopped at an unknown command.
  uint64_t snapshots_sent = 0;
  uint64_t snapshots_installed = 0;
  uint64_t log_backlog_bytes = 0;     ///< Entries that are kept only because a member lacks them.
  uint64_t log_backlogs_dropped = 0;  ///< How often a group's backlog did not fit.
  uint64_t disk_free_bytes = 0;
  DiskState disk_state = DiskState::kOk;
  /// The longest time that a worker was busy without a pause: one turn, or whatever delayed a tick.
  int64_t worker_pause_ns_max = 0;
  uint64_t disk_stalls = 0;                 ///< How often the disk of a log hung.
  int64_t disk_stalled_ns = 0;              ///< Age of the oldest log write that hangs; 0: none.
  uint64_t engine_stalls = 0;               ///< How often an engine accepted no batch for long.
  int64_t engine_stalled_ns = 0;            ///< Since when, as a duration; 0: no engine is stalled.
  std::optional<uint64_t> disk_free_files;  ///< nullopt: the file system has no such limit.
  /// Per write that this node proposed: from then to the turn that applies its committed entry.
  LatencyBuckets commit_latency;
  /// Per turn that applies entries: the time in the state machines and their engines.
  LatencyBuckets apply_latency;
  log::LogStats log;
  transport::TransportStats transport;

  /// Adds the counters of another worker, except those of the disk and the transport, which belong
  /// to the whole node.
  void add(const HostStats& other);
};

}  // namespace multiraft::host
