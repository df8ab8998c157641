#pragma once
// What a node says about the health of its cluster, and about stopping a node or a zone.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/types.h"
#include "nodes/history_report.h"
#include "registry/backup.h"
#include "registry/epoch.h"
#include "service/health/problem.h"

namespace multiraft::service {

struct GroupCounts {
  uint64_t total = 0;
  uint64_t leaderless = 0;
  uint64_t under_replicated = 0;
};

struct ZoneHealth {
  std::string name;
  std::vector<NodeId> nodes;
  /// Groups that might not accept writes if the zone failed now, including group 0.
  uint64_t critical_groups = 0;
};

struct FeedHealth {
  std::string name;
  uint64_t history_bytes = 0;  ///< The saved rows that it holds, in one replica of each range.
  uint64_t lag_seconds = 0;    ///< The age of its oldest change that is not acknowledged.
  bool is_lagging = false;     ///< It has used half of a limit at which it would be lost.
  bool is_lost = false;        ///< A range lacks its pin.
  bool is_unfinished = false;  ///< Its creation has not pinned all ranges.
  nodes::FeedLoss loss = nodes::FeedLoss::kUnknown;
  bool is_for_backup = false;  ///< `backup follow` is its consumer.
  bool awaits_copy = false;    ///< See registry::FeedRecord::open_restart.
  /// The part that has not acknowledged the change of `lag_seconds`, if the feed has parts.
  std::optional<uint32_t> slowest_part = {};
  /// Since its consumer got a checkpoint; the longest time among its parts. nullopt if no running
  /// node has sent one.
  std::optional<uint64_t> checkpoint_age_seconds = {};
  uint64_t checkpoint_wait_seconds = 0;  ///< For how long a consumer has read without getting one.

  bool has_open_loss() const { return is_lost || awaits_copy; }
};

/// Each has a problem code, which backup_health.h gives.
enum class BackupFault : uint8_t {
  kMissing,
  kOtherHistory,
  kUnreachable,
  kFailing,
  kInFuture,
  kVerifyFailed,
  kHistoryLost,
  kStale,
  kOverdue,
  kBaseStale,
  kGroupsStale,
  kUsersStale,
  kLastPointFailed,
  kUnverified,
  kAgentOld,
};

struct BackupHealth {
  registry::BackupRecord record;
  std::optional<uint64_t> age_seconds = {};  ///< Of its restore point; see seconds_since().
  uint64_t now_ms = 0;                       ///< When it was assessed.
  std::vector<BackupFault> faults = {};
  /// What the agent compares with its location. Absent below cluster version 7.
  std::optional<registry::Epoch> cluster_epoch = {};
  uint64_t access_digest = 0;

  bool has(BackupFault fault) const { return std::ranges::find(faults, fault) != faults.end(); }
  /// The times come from the clocks of other nodes, which may be a little ahead.
  bool is_in_future(uint64_t time_ms) const {
    return time_ms > now_ms + registry::kBackupTimeSlackMs;
  }
  /// nullopt for the time 0, and for a time in the future.
  std::optional<uint64_t> seconds_since(uint64_t time_ms) const {
    if (time_ms == 0 || is_in_future(time_ms)) return std::nullopt;
    return (now_ms - std::min(time_ms, now_ms)) / 1'000;
  }
};

struct Health {
  std::vector<Problem> problems;  ///< Causes come before their effects.
  /// How many more nodes may fail, whichever they are, before some group stops accepting writes.
  uint64_t failure_tolerance = 0;
  /// The same for whole zones. It is 0 if the nodes have no zones.
  uint64_t zone_failure_tolerance = 0;
  std::vector<ZoneHealth> zones;  ///< Sorted by name.
  GroupCounts groups;             ///< Without group 0.
  GroupCounts ranges;             ///< The part of `groups` that are ranges.
  uint64_t differing = 0;         ///< Groups whose replicas have different states.
  uint64_t not_compared = 0;      ///< Groups that are still to be compared after an upgrade.
  /// Group 1, if it is unused and has no quorum. Backups and restores do without it.
  std::vector<GroupId> unused_without_quorum;
  std::vector<FeedHealth> feeds;      ///< Sorted by name.
  std::vector<BackupHealth> backups;  ///< Sorted by name.
  // -- Nodes.
  uint64_t live = 0;
  uint64_t suspect = 0;
  uint64_t dead = 0;

  std::string_view status() const {
    if (std::ranges::all_of(problems, &Problem::is_notice)) return "ok";
    return std::ranges::any_of(problems, &Problem::is_outage) ? "unavailable" : "degraded";
  }
};

struct StopRequest {
  NodeId node;
  /// Accepts the outage of groups with one or two voters, which no amount of waiting can prevent.
  bool allow_small_groups = false;
  std::string zone = {};  ///< If it is set, all nodes of this zone stop, and `node` is ignored.
};

struct StopVerdict {
  std::vector<std::string> reasons;   ///< Why the nodes must keep running. Empty: they may stop.
  std::vector<std::string> warnings;  ///< What was accepted, or could not be checked.
  bool is_down = false;               ///< All of them are considered dead already.
};

}  // namespace multiraft::service
