#include "server/metrics.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "env/posix/process.h"
#include "etcd/store/stores.h"
#include "nodes/gossip/agent.h"
#include "rest/operation_text.h"
#include "server/backup_metrics.h"
#include "server/history_metrics.h"
#include "server/logging.h"
#include "server/metric_families.h"

namespace multiraft::server {
namespace {

double seconds(int64_t ns) { return static_cast<double>(ns) / 1e9; }

void add_groups(const host::HostStats& h, Families& f) {
  f.gauge("multiraft_groups", "Replicas hosted by this node", h.groups);
  f.gauge("multiraft_groups_led", "Groups that this node leads", h.groups_led);
  f.gauge("multiraft_groups_unfilled",
          "Replicas on this node that are waiting for their first Raft snapshot",
          h.groups_unfilled);
  f.gauge("multiraft_groups_hibernating", "Replicas of idle groups, which exchange no heartbeats.",
          h.groups_hibernating);
  f.gauge("multiraft_groups_without_leader", "Replicas on this node that know no leader",
          h.groups_without_leader);
  f.gauge("multiraft_writes_waiting", "Writes that were admitted and have not completed yet",
          h.writes_waiting);
  f.gauge("multiraft_writes_waiting_bytes", "Bytes of the waiting writes", h.write_bytes_waiting);
  f.gauge("multiraft_reads_waiting", "Reads that were admitted and have not completed yet",
          h.reads_waiting);
  f.gauge("multiraft_worker_threads", "Threads over which the workers are spread at present",
          h.worker_threads);
  f.counter("multiraft_turns_total", "Turns (rounds of the event loop) of all workers", h.turns);
  f.counter("multiraft_groups_visited_total", "Groups visited by turns", h.groups_visited);
  f.gauge("multiraft_worker_pause_seconds_max",
          "Longest single turn of a worker in the last one to two minutes",
          seconds(h.worker_pause_ns_max));
  f.counter("multiraft_entries_applied_total", "Log entries applied", h.entries_applied);
  f.histogram(
      "multiraft_commit_duration_seconds",
      "Time from the proposal of a write on this node until it is committed and can be applied",
      h.commit_latency);
  f.histogram("multiraft_apply_duration_seconds",
              "Time that a turn of a worker spends applying entries", h.apply_latency);
  f.counter("multiraft_writes_total", "Writes accepted from clients and other nodes", h.writes);
  f.counter("multiraft_reads_total", "Reads accepted from clients", h.reads);
  f.counter("multiraft_writes_forwarded_total", "Writes forwarded to leaders on other nodes",
            h.writes_forwarded);
  f.gauge(
      "multiraft_replicas_stopped",
      "Replicas that have stopped; see the log, or \"stopped\" in /v1/groups/{g}, for the reason",
      h.replicas_stopped);
  f.gauge("multiraft_replicas_to_upgrade",
          "Replicas that have stopped at a command of a newer version, until this node is upgraded",
          h.replicas_to_upgrade);
  f.counter("multiraft_stray_messages_total",
            "Messages received for replicas that this node does not have", h.stray_messages);
  f.counter("multiraft_entry_checksum_failures_total",
            "Entries and commands from other nodes that arrived with a wrong checksum, which "
            "indicates memory corruption",
            h.checksum_failures);
  f.gauge("multiraft_log_backlog_bytes",
          "Bytes of log entries that are kept only because a member lacks them",
          h.log_backlog_bytes);
  f.counter("multiraft_log_backlogs_dropped_total",
            "Times that a group deleted its log backlog for lack of disk space or memory",
            h.log_backlogs_dropped);
  f.counter("multiraft_snapshots_sent_total", "Raft snapshots sent", h.snapshots_sent);
  f.counter("multiraft_snapshots_installed_total", "Raft snapshots installed",
            h.snapshots_installed);
}

void add_disk(const host::HostStats& h, Families& f) {
  f.gauge("multiraft_disk_free_bytes", "Free bytes on the disk of the state directory",
          h.disk_free_bytes);
  f.gauge("multiraft_disk_state", "Free disk space: 0 enough, 1 low, 2 critical",
          static_cast<uint64_t>(h.disk_state));
  f.counter("multiraft_disk_stalls_total",
            "Times that a log write took longer than an election timeout", h.disk_stalls);
  f.gauge("multiraft_disk_stalled_seconds",
          "How long a log write has been hanging; 0 while none hangs", seconds(h.disk_stalled_ns));
  if (h.disk_free_files) {
    f.gauge("multiraft_disk_free_files",
            "Files (inodes) that can still be created on the disk of the state directory",
            *h.disk_free_files);
  }
  f.counter("multiraft_engine_stalled_total",
            "Times that the engine accepted no writes for an election timeout", h.engine_stalls);
  f.gauge("multiraft_engine_stalled_seconds",
          "How long the engine has accepted no writes; 0 while it is not stalled",
          seconds(h.engine_stalled_ns));
  f.gauge("multiraft_log_waits_for_space",
          "1 while there is no disk space for the next log segment", h.log.no_space ? 1 : 0);
}

void add_log(const log::LogStats& l, Families& f) {
  f.counter("multiraft_log_batches_total", "Batches written to the log", l.batches);
  f.counter("multiraft_log_records_total", "Records written to the log", l.records);
  f.counter("multiraft_log_bytes_total", "Bytes written to the log", l.bytes_written);
  f.counter("multiraft_log_syncs_total", "Synced writes of the log", l.syncs);
  f.histogram("multiraft_log_sync_duration_seconds", "Time of a synced write of the log",
              l.sync_latency);
  f.gauge("multiraft_log_sync_seconds_max", "Longest synced write", seconds(l.sync_ns_max));
  f.gauge("multiraft_log_segments", "Segments of the log", l.segments);
  f.counter("multiraft_log_segments_recycled_total", "Log segments reused", l.segments_recycled);
  f.counter("multiraft_log_entries_rewritten_total", "Log entries moved to free a segment",
            l.entries_rewritten);
  f.gauge("multiraft_log_entries", "Entries kept in the logs of all groups", l.entries);
  f.gauge("multiraft_log_entry_bytes", "Bytes of the entries kept in the logs of all groups",
          l.entry_bytes);
  f.gauge("multiraft_log_cache_bytes", "Memory used by cached log entries", l.cache_bytes);
  f.gauge("multiraft_log_index_bytes", "Memory used by the index of the log entries",
          l.index_bytes);
  f.counter("multiraft_log_cache_misses_total", "Log entries read back from disk", l.cache_misses);
  f.gauge("multiraft_log_read_bytes",
          "Memory used by log entries read back from disk and not yet used", l.read_bytes);
  f.gauge("multiraft_log_torn_bytes",
          "Bytes of an incomplete write that the last start removed from the log",
          l.torn_bytes_cut);
}

void add_transport(const transport::TransportStats& t, Families& f) {
  f.counter("multiraft_peer_frames_sent_total", "Frames sent to other nodes", t.frames_sent);
  f.counter("multiraft_peer_frames_received_total", "Frames received from other nodes",
            t.frames_received);
  f.counter("multiraft_peer_bytes_sent_total", "Bytes sent to other nodes", t.bytes_sent);
  f.counter("multiraft_peer_bytes_received_total", "Bytes received from other nodes",
            t.bytes_received);
  f.counter("multiraft_peer_messages_sent_total", "Messages sent to other nodes", t.messages_sent);
  f.counter("multiraft_peer_messages_received_total", "Messages received from other nodes",
            t.messages_received);
  f.counter("multiraft_peer_messages_dropped_total",
            "Messages dropped because a send queue was full", t.messages_dropped);
  f.counter("multiraft_peer_frames_rejected_total",
            "Frames rejected as malformed or with a wrong checksum", t.frames_rejected);
  f.counter("multiraft_peer_connections_refused_total", "Connections refused in the handshake",
            t.connections_refused);
  f.gauge("multiraft_snapshots_sending", "Raft snapshots being sent", t.snapshots_sending);
  f.gauge("multiraft_snapshots_receiving", "Raft snapshots being received", t.snapshots_receiving);
  f.counter("multiraft_snapshots_resumed_total",
            "Raft snapshot transfers that continued after a broken connection",
            t.snapshots_resumed);
  f.counter("multiraft_snapshots_refused_total",
            "Raft snapshots that the receiver refused before they were sent", t.snapshots_refused);
  f.counter("multiraft_snapshots_abandoned_total",
            "Raft snapshots that began to arrive but were never installed", t.snapshots_abandoned);
  f.counter("multiraft_snapshot_chunks_sent_total", "Raft snapshot chunks sent",
            t.snapshot_chunks_sent);
  f.counter("multiraft_snapshot_chunks_resent_total",
            "Raft snapshot chunks sent again after a broken connection", t.snapshot_chunks_resent);
  f.counter("multiraft_snapshot_bytes_sent_total",
            "Bytes of Raft snapshots sent, before compression", t.snapshot_bytes_sent);
  f.counter("multiraft_snapshot_bytes_received_total",
            "Bytes of Raft snapshots received, after decompression", t.snapshot_bytes_received);
}

void add_engine(const kv::KvEngineStats& e, Families& f) {
  f.gauge("multiraft_engine_memtable_bytes", "Bytes in RocksDB's memtables", e.memtable_bytes);
  f.gauge("multiraft_engine_block_cache_bytes", "Bytes of blocks cached by RocksDB",
          e.block_cache_bytes);
  f.gauge("multiraft_engine_disk_bytes", "Bytes of RocksDB's table files", e.disk_bytes);
  f.counter("multiraft_engine_stalls_total", "Commits that RocksDB delayed by a write stall",
            e.batches_refused);
  f.gauge("multiraft_engine_level0_files", "Table files in level 0 that are waiting for compaction",
          e.l0_files);
  f.gauge("multiraft_engine_keeps_up",
          "1: normal; 0: compactions have fallen behind, and leaders on this node refuse writes",
          e.keeps_up ? 1 : 0);
}

void add_gossip(const nodes::gossip::AgentStats& g, Families& f) {
  using nodes::MemberState;
  using nodes::gossip::Refusal;
  std::vector<Families::Labelled> members;
  for (const MemberState state : {MemberState::kLive, MemberState::kSuspect, MemberState::kDead,
                                  MemberState::kLeft, MemberState::kRemoved}) {
    members.emplace_back(nodes::member_state_name(state), g.members[static_cast<size_t>(state)]);
  }
  f.gauges("multiraft_gossip_members", "Nodes by their state according to gossip", "state",
           members);
  std::vector<Families::Labelled> refused;
  for (size_t i = 1; i < g.refused.size(); ++i) {
    refused.emplace_back(nodes::gossip::refusal_name(static_cast<Refusal>(i)), g.refused[i]);
  }
  f.counters("multiraft_gossip_packets_refused_total", "Gossip datagrams that were refused",
             "reason", refused);
  f.counter("multiraft_gossip_packets_sent_total", "Gossip datagrams sent", g.packets_sent);
  f.counter("multiraft_gossip_packets_received_total", "Gossip datagrams received",
            g.packets_received);
  f.counter("multiraft_gossip_bytes_sent_total", "Bytes of gossip datagrams sent", g.bytes_sent);
  f.counter("multiraft_gossip_bytes_received_total", "Bytes of gossip datagrams received",
            g.bytes_received);
  f.counter("multiraft_gossip_probes_total", "Probes sent to other nodes", g.swim.probes);
  f.counter("multiraft_gossip_probes_failed_total", "Probes without a response",
            g.swim.probes_failed);
  f.counter("multiraft_gossip_acks_total", "Direct responses to probes", g.swim.acks);
  f.histogram("multiraft_peer_round_trip_seconds",
              "Time from a gossip probe of another node to its direct reply", g.swim.round_trips);
  f.counter("multiraft_gossip_suspicions_total",
            "Times that a node became suspect, seen here or reported by others", g.swim.suspicions);
  f.counter("multiraft_gossip_refutations_total",
            "Times that this node was suspected and refuted it", g.swim.refutations);
  f.gauge("multiraft_gossip_awareness",
          "0: healthy; above 0: this node misses responses and may itself be the cause",
          g.swim.awareness);
  f.counter("multiraft_gossip_exchanges_total", "Full exchanges of gossip state with another node",
            g.exchanges);
  f.gauge("multiraft_gossip_leader_hints", "Groups whose leader is known by gossip",
          g.leader_hints);
}

/// The gauges are 0 except on the leader of group 0.
void add_placement(const cluster::PlacementStats& stats, Families& f) {
  const placement::Summary& summary = stats.summary;
  f.gauge("multiraft_placement_moves", "Replica moves in progress", summary.moves);
  f.gauge("multiraft_placement_unmet_ranges", "Ranges that do not meet their rule",
          summary.unmet_ranges);
  f.gauge("multiraft_placement_imbalance", "Fraction by which the fullest node exceeds the mean",
          summary.imbalance);
  f.gauge("multiraft_placement_leader_imbalance",
          "Fraction by which the load of the busiest node exceeds the mean",
          summary.leader_imbalance);
  for (const auto& [node, score] : stats.scores) {
    f.gauges("multiraft_placement_score", "How full a node is; replicas move to lower scores",
             "node", {{to_string(node), score}});
  }
  std::vector<Families::Labelled> actions;
  for (const auto& [reason, count] : stats.actions) {
    actions.emplace_back(placement::reason_name(reason), count);
  }
  f.counters("multiraft_placement_actions_total",
             "Changes of replicas, leaders and boundaries that this node has started", "reason",
             actions);
}

void add_operations(const registry::OperationTable& operations, Families& f) {
  std::vector<Families::Labelled> running;
  for (int i = 0; i <= static_cast<int>(last_of(registry::OperationKind{})); ++i) {
    const auto kind = static_cast<registry::OperationKind>(i);
    running.emplace_back(rest::operation_kind_name(kind), operations.running(kind));
  }
  f.gauges("multiraft_operations_running", "Operations in progress in the whole cluster", "kind",
           running);
}

void add_merges(const cluster::MergeStats& stats, Families& f) {
  f.counters("multiraft_range_merges_total",
             "Merges that were decided while this node led the lower range", "outcome",
             {{"merged", stats.merged}, {"cancelled", stats.cancelled}});
  f.gauge("multiraft_ranges_frozen",
          "Ranges that were frozen for a merge while led here, and are still unavailable",
          stats.frozen);
  f.histogram("multiraft_range_frozen_seconds",
              "Time for which the keys of a range were unavailable during a merge", stats.pauses);
}

void add_process(const MetricsInput& input, node::Node& node, const node::KvNodeStats& kv,
                 Families& f) {
  const auto view = node.controller().view();
  const env::ProcessUsage usage = env::process_usage();
  f.gauge("multiraft_node_id", "The id of this node", input.node.value);
  f.counter("multiraft_cold_reads_total", "Reads of clients that waited for the disk",
            kv.cold_reads);
  f.gauge("multiraft_watch_history_bytes", "Bytes of changes kept for clients that watch keys",
          kv.watch_history_bytes);
  f.gauge("multiraft_ranges", "Ranges of the sharded keyspace in the whole cluster",
          view->ranges().size());
  f.counter("multiraft_range_splits_total", "Ranges that were split while this node led them",
            node.controller().range_splits());
  const upkeep::RangeMetrics& led = kv.led_ranges;
  f.counters("multiraft_range_automatic_splits_total", "Splits that this node decided on", "reason",
             {{"size", led.splits_by_size}, {"load", led.splits_by_load}});
  f.gauge("multiraft_ranges_full", "Ranges led here that refuse to grow until they are split",
          led.full);
  f.gauge("multiraft_range_largest_bytes", "Size of the largest range led here", led.bytes_max);
  f.gauge("multiraft_range_busiest_ops",
          "Reads and writes per second of the busiest range led here", led.ops_per_s_max);
  const keyspace::TransactionStats& across = kv.transactions;
  f.counters(
      "multiraft_transactions_total", "Transactions across ranges that this node has coordinated",
      "outcome",
      {{"completed", across.completed}, {"failed", across.failed}, {"unknown", across.unknown}});
  f.counter("multiraft_transaction_retries_total", "Retries of transactions across ranges",
            across.repeated);
  f.counter("multiraft_transactions_swept_total",
            "Times that this node has resolved a transaction whose coordinator was gone",
            across.swept);
  f.gauge("multiraft_transaction_locks", "Locked keys in the replicas of this node", across.locks);
  f.gauge("multiraft_transaction_records",
          "Unfinished transactions whose home is in a replica of this node", across.records);
  f.gauge("multiraft_transaction_oldest_lock_seconds",
          "Age of the oldest lock in the replicas of this node", across.oldest_lock_ms / 1'000);
  f.counter("multiraft_states_equal_total",
            "Comparisons of a group's state in which all of its members agreed", kv.states_equal);
  f.counter("multiraft_states_different_total",
            "Comparisons that found a member whose state differs from the others'",
            kv.states_different);
  f.gauge("multiraft_groups_differing", "Groups of the cluster whose replicas are known to differ",
          kv.groups_differing);
  f.gauge("multiraft_uptime_seconds", "Time since the process started", seconds(input.uptime_ns));
  f.gauge("multiraft_clock_offset_seconds",
          "How far the clock of this machine is ahead of the time on which most nodes agree",
          seconds(node.cluster_clock().own_error_ns()));
  f.gauges("multiraft_build_info", "Always 1; the label gives the version of the binary", "version",
           {{MULTIRAFT_VERSION, 1}});
  f.gauge("multiraft_cluster_version", "The active cluster version", view->cluster_version());
  f.counter("multiraft_elections_total", "Times that a replica on this node asked for votes",
            node.elections().campaigns.load());
  f.counter("multiraft_leader_changes_total",
            "Times that a replica on this node became leader or learned of a new one",
            node.elections().new_leaders.load());
  f.gauge("process_start_time_seconds", "Start of the process, in seconds since 1970",
          seconds(input.started_unix_ns));
  f.counter("process_cpu_seconds_total", "CPU time of the process",
            seconds(usage.cpu_user_ns + usage.cpu_system_ns));
  f.gauge("process_resident_memory_bytes", "Resident memory", usage.resident_bytes);
  f.gauge("process_open_fds", "Open file descriptors", usage.open_files);
  f.gauge("process_max_fds", "Limit of open file descriptors", usage.open_files_max);
  f.gauge("multiraft_http_connections_max",
          "Limit of client connections; above it only probes and metrics are served",
          input.http_connections_max);
  f.counter("multiraft_log_lines_lost_total",
            "Log lines of this process that were dropped because nobody read them fast enough",
            log_lines_lost());
}

void add_admission(const node::KvNodeStats& kv, Families& f) {
  for (const admission::TenantStats& tenant : kv.tenants) {
    f.gauge("multiraft_tenant_memory_bytes", "Memory that is charged to the requests of a tenant",
            tenant.memory_bytes);
    f.label_last("tenant", tenant.label);
  }
  for (const admission::TenantStats& tenant : kv.tenants) {
    for (size_t i = 0; i < tenant.denials.size(); ++i) {
      f.counter("multiraft_tenant_denials_total",
                "Times that admission control has denied a resource to a tenant",
                tenant.denials[i]);
      f.label_last("tenant", tenant.label);
      f.label_last("resource", admission::kResourceNames[i]);
    }
  }
  for (const admission::TenantStats& tenant : kv.tenants) {
    f.counter("multiraft_tenant_paced_writes_total",
              "Writes of a tenant that were delayed because a disk had fallen behind",
              tenant.paced_writes);
    f.label_last("tenant", tenant.label);
  }
  for (const admission::TenantStats& tenant : kv.tenants) {
    f.counter("multiraft_tenant_paced_seconds_total",
              "The sum of the delays of a tenant's paced writes",
              static_cast<double>(tenant.paced_ns) / 1e9);
    f.label_last("tenant", tenant.label);
  }
  f.gauge("multiraft_engine_write_limit_bytes_per_second",
          "The rate to which the cluster paces writes for this node's disk; 0 without a limit",
          kv.write_limit);
  f.gauge("multiraft_pacing_nodes",
          "Nodes for whose disks this node paces writes, including itself", kv.slow_nodes);
  f.gauge("multiraft_transaction_lock_bytes", "Memory of the locks in the replicas of this node",
          kv.lock_bytes);
}

void add_stores(const etcd::Stores& all, Families& f) {
  const etcd::StoresStats stores = all.stats();
  f.gauge("multiraft_etcd_stores", "Stores that accept calls on this node", stores.stores);
  f.gauge("multiraft_etcd_stores_full", "Stores that have used up their quota", all.full().size());
  f.gauge("multiraft_etcd_watchers", "Watchers of stores on this node", stores.watchers);
  f.gauge("multiraft_etcd_watchers_behind", "Watchers catching up or waiting for their client",
          stores.watchers_behind);
  f.gauge("multiraft_etcd_leases", "Leases in the replicas on this node", stores.leases);
  f.gauge("multiraft_etcd_store_memory_bytes", "Memory of watchers and waiting calls",
          stores.bytes_held);
  f.counter("multiraft_etcd_calls_total", "Calls that stores have accepted", stores.calls);
  f.counter("multiraft_etcd_calls_refused_total", "Calls, watchers and grants refused at a limit",
            stores.calls_refused);
  f.counter("multiraft_etcd_proposals_total", "Commands that stores have proposed",
            stores.proposals);
  f.counter("multiraft_etcd_proposals_repeated_total",
            "Commands of stores that were retried after a leader change",
            stores.proposals_repeated);
  f.counter("multiraft_etcd_proposals_timed_out_total",
            "Commands of stores whose outcome stayed unknown", stores.proposals_timed_out);
  f.counter("multiraft_etcd_events_total", "Events sent to watchers", stores.events_sent);
  f.counter("multiraft_etcd_leases_expired_total",
            "Leases that this node has expired as the leader", stores.leases_expired);
}

void add_each_store(const std::vector<etcd::StoreUsage>& stores, Families& f) {
  using Usage = etcd::StoreUsage;
  const auto gauges = [&](const char* name, const char* help, auto field) {
    for (const Usage& store : stores) {
      f.gauges(name, help, "group", {{to_string(store.group), store.*field}});
    }
  };
  gauges("multiraft_etcd_store_size_bytes", "The part of its quota that a store uses",
         &Usage::bytes);
  gauges("multiraft_etcd_store_quota_bytes", "The quota of a store", &Usage::quota_bytes);
  gauges("multiraft_etcd_store_revision", "The revision of a store on this node", &Usage::revision);
  gauges("multiraft_etcd_store_compacted_revision", "The revision up to which a store is compacted",
         &Usage::compacted);
  gauges("multiraft_etcd_store_serving",
         "1 if this member of a store has caught up and is in contact with a leader",
         &Usage::is_serving);
  for (const Usage& store : stores) {
    f.counters("multiraft_etcd_store_calls_total", "Calls that this member of a store has received",
               "group", {{to_string(store.group), store.calls}});
  }
  for (const Usage& store : stores) {
    for (size_t i = 0; i < store.refusals.size(); ++i) {
      f.counters("multiraft_etcd_store_refusals_total",
                 "Calls and watchers that this member of a store has refused", "group",
                 {{to_string(store.group), store.refusals[i]}});
      f.label_last("reason", etcd::kRefusalNames[i]);
    }
  }
}

void add_health(const service::Health& health, Families& families) {
  for (const std::string_view status : {"ok", "degraded", "unavailable"}) {
    families.gauge("multiraft_health_status", "1 for the status that /v1/health has on this node",
                   health.status() == status);
    families.label_last("status", status);
  }
  for (const std::string_view code : service::kProblemCodes) {
    const auto has_code = [code](const auto& problem) { return problem.code.name() == code; };
    families.gauge("multiraft_health_problem", "1 while /v1/health lists a problem with this code",
                   std::ranges::any_of(health.problems, has_code));
    families.label_last("code", code);
  }
  families.gauge("multiraft_health_failure_tolerance",
                 "How many more nodes may fail before some group stops accepting writes",
                 health.failure_tolerance);
  families.gauge("multiraft_health_zone_failure_tolerance",
                 "How many zones may fail before some group stops accepting writes",
                 health.zone_failure_tolerance);
  families.gauges("multiraft_health_groups", "Groups of the whole cluster that are not healthy",
                  "state",
                  {{"leaderless", health.groups.leaderless},
                   {"under_replicated", health.groups.under_replicated}});
}

}  // namespace

std::string render_metrics(node::KvNode& kv_node, const host::HostStats& host,
                           const MetricsInput& input) {
  node::Node& node = kv_node.node();
  const node::KvNodeStats kv = kv_node.stats();
  Families families;
  add_placement(node.controller().placement_stats(), families);
  add_merges(node.controller().merge_stats(), families);
  add_operations(node.controller().view()->operations(), families);
  add_process(input, node, kv, families);
  const service::Health health = kv_node.health();
  add_health(health, families);
  add_history(kv, health, families);
  add_backups(health, families);
  add_groups(host, families);
  add_disk(host, families);
  add_log(host.log, families);
  add_transport(host.transport, families);
  add_engine(kv.engine, families);
  add_admission(kv, families);
  add_stores(kv_node.stores(), families);
  add_each_store(kv_node.stores().usages(), families);
  if (const auto gossip = node.gossip().stats()) add_gossip(*gossip, families);
  return families.text();
}

}  // namespace multiraft::server
