#pragma once
// One problem of the cluster, as /v1/health, the console, the metrics and the alerts show it.

#include <cstddef>
#include <string>
#include <string_view>

namespace multiraft::service {

/// Health lists problems in this order, so a cause must come before its effects. Users match on
/// these names, which therefore never change. docs/reference/health.md explains each of them.
inline constexpr std::string_view kProblemCodes[] = {
    "nodes_too_old",
    "version_too_low",
    "nodes_dead",
    "nodes_unreachable",
    "disk_stalled",
    "engine_stalled",
    "worker_stalled",
    "disk_low",
    "disk_short",
    "replicas_stopped",
    "restore_incomplete",
    "write_fence",
    "keys_lost",
    "no_ready_node",
    "no_quorum",
    "registry_unavailable",
    "no_leader",
    "keyspace_gaps",
    "replicas_differ",
    "replicas_behind",
    "change_waiting",
    "copies_missing",
    "replication_unknown",
    "rules_unmet",
    "zone_unknown",
    "zone_majority",
    "zones_drained",
    "zone_confined",
    "few_voters",
    "limit_near",
    "copies_set_aside",
    "old_locks",
    "checkpoints_stalled",
    "snapshots_full",
    "feed_lost",
    "feed_lagging",
    "backup_missing",
    "backup_other_history",
    "backup_unreachable",
    "backup_failing",
    "backup_in_future",
    "backup_verify_failed",
    "backup_history_lost",
    "backup_stale",
    "backup_overdue",
    "backup_base_stale",
    "backup_groups_stale",
    "backup_users_stale",
    "backup_last_point_failed",
    "backup_unverified",
    "backup_agent_old",
    "clock_offset",
    "store_port_failed",
    "store_full",
    "store_unreachable",
    "store_restoring",
    "store_connections_refused",
    "security",
    "nodes_drained",
    "version_held",
};

/// One of kProblemCodes. Any other text does not compile.
class ProblemCode {
 public:
  consteval ProblemCode(const char* text) {
    while (kProblemCodes[rank_] != text) ++rank_;
  }
  std::string_view name() const { return kProblemCodes[rank_]; }
  size_t rank() const { return rank_; }

 private:
  size_t rank_ = 0;
};

struct Problem {
  ProblemCode code;
  std::string summary;  ///< What is wrong, and where. No final period.
  std::string advice;   ///< What to do. It leads up to `command`, and has no final period.
  /// The command that resolves the problem. If only a repair of the machine or waiting helps, it is
  /// the command that shows the details or waits.
  std::string command;
  bool is_outage = false;  ///< Requests fail, so the cluster is "unavailable" and not "degraded".
  bool is_notice = false;  ///< Nothing is at risk, so the cluster remains "ok".

  std::string_view severity() const {
    return is_notice ? "notice" : is_outage ? "unavailable" : "degraded";
  }
  std::string text() const { return summary + ". " + advice + ": " + command; }
};

}  // namespace multiraft::service
