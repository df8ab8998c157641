#include "host/stats.h"

#include <algorithm>

namespace multiraft::host {

void HostStats::add(const HostStats& other) {
  groups += other.groups;
  groups_led += other.groups_led;
  groups_without_leader += other.groups_without_leader;
  groups_unfilled += other.groups_unfilled;
  groups_hibernating += other.groups_hibernating;
  turns += other.turns;
  groups_visited += other.groups_visited;
  entries_applied += other.entries_applied;
  writes += other.writes;
  reads += other.reads;
  writes_waiting += other.writes_waiting;
  write_bytes_waiting += other.write_bytes_waiting;
  reads_waiting += other.reads_waiting;
  writes_forwarded += other.writes_forwarded;
  stray_messages += other.stray_messages;
  checksum_failures += other.checksum_failures;
  replicas_stopped += other.replicas_stopped;
  replicas_to_upgrade += other.replicas_to_upgrade;
  snapshots_sent += other.snapshots_sent;
  snapshots_installed += other.snapshots_installed;
  log_backlog_bytes += other.log_backlog_bytes;
  log_backlogs_dropped += other.log_backlogs_dropped;
  worker_pause_ns_max = std::max(worker_pause_ns_max, other.worker_pause_ns_max);
  disk_stalls += other.disk_stalls;
  disk_stalled_ns = std::max(disk_stalled_ns, other.disk_stalled_ns);
  engine_stalls += other.engine_stalls;
  engine_stalled_ns = std::max(engine_stalled_ns, other.engine_stalled_ns);
  commit_latency.merge(other.commit_latency);
  apply_latency.merge(other.apply_latency);
  log.batches += other.log.batches;
  log.records += other.log.records;
  log.bytes_written += other.log.bytes_written;
  log.syncs += other.log.syncs;
  log.no_space |= other.log.no_space;
  log.segments += other.log.segments;
  log.segments_recycled += other.log.segments_recycled;
  log.entries_rewritten += other.log.entries_rewritten;
  log.cache_bytes += other.log.cache_bytes;
  log.index_bytes += other.log.index_bytes;
  log.entries += other.log.entries;
  log.entry_bytes += other.log.entry_bytes;
  log.read_bytes += other.log.read_bytes;
  log.cache_misses += other.log.cache_misses;
  log.torn_bytes_cut += other.log.torn_bytes_cut;
  log.sync_latency.merge(other.log.sync_latency);
  log.sync_ns_max = std::max(log.sync_ns_max, other.log.sync_ns_max);
}

}  // namespace multiraft::host
