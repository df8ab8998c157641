#include "service/health/backup_health.h"

#include <algorithm>
#include <string>

#include "base/feature.h"
#include "service/health/names.h"

namespace multiraft::service {
namespace {

/// A short outage of the storage is no problem yet.
constexpr uint32_t kFailingSecondsMax = 60;
/// The procedure for a restore checks health before it starts the new backup.
constexpr uint32_t kMissingSecondsMax = 3'600;
/// For a backup without a maximum age. It suits a daily schedule.
constexpr uint32_t kOverdueSeconds = 26 * 3'600;
/// An agent exits within 20 seconds of SIGTERM.
constexpr uint32_t kStoppingSecondsMax = 25;

bool is_overdue(const BackupHealth& backup, uint64_t time_ms, uint32_t max_age_seconds) {
  return max_age_seconds != 0 && backup.seconds_since(time_ms).value_or(0) > max_age_seconds;
}

bool is_part_overdue(const BackupHealth& backup, const registry::BackupPart& part) {
  return is_overdue(backup, part.since_ms(), backup.record.details.contents.groups_max_age_seconds);
}

bool has_future_time(const BackupHealth& backup) {
  const registry::BackupRecord& record = backup.record;
  const registry::BackupContents& contents = record.details.contents;
  uint64_t latest_ms = std::max({record.restore_point_ms, record.reported_ms, contents.base_ms});
  if (contents.users) latest_ms = std::max(latest_ms, contents.users->since_ms());
  for (const registry::BackupPart& group : contents.groups) {
    latest_ms = std::max(latest_ms, group.since_ms());
  }
  return backup.is_in_future(latest_ms);
}

bool has_stale_keys(const BackupHealth& backup) {
  const registry::BackupRecord& record = backup.record;
  // Without a restore point, reported_ms is the time of the first report.
  const uint64_t time_ms =
      record.restore_point_ms != 0 ? record.restore_point_ms : record.reported_ms;
  // A date in the future would otherwise hide a dead follower until that date.
  return is_overdue(backup, time_ms, record.max_age_seconds) ||
         (record.max_age_seconds != 0 && backup.is_in_future(time_ms));
}

/// An agent announces the failure before it tries, because it may be unable to report afterwards.
bool has_failed_last_point(const BackupHealth& backup) {
  const registry::BackupChecks& checks = backup.record.checks;
  return !checks.last_point_error.empty() &&
         (backup.record.follower.empty() ||
          is_overdue(backup, checks.last_point_error_ms, kStoppingSecondsMax));
}

bool is_unverified(const BackupHealth& backup) {
  const registry::BackupChecks& checks = backup.record.checks;
  const uint64_t verified_ms = std::max(checks.scrubbed_ms, backup.record.details.verified_ms);
  return is_overdue(backup, std::max(verified_ms, checks.verify_promised_ms),
                    checks.verify_max_age_seconds);
}

/// `newest_ms` is the newest restore point of all backups.
bool has_backup_fault(const BackupHealth& backup, BackupFault fault, uint64_t newest_ms) {
  const registry::BackupRecord& record = backup.record;
  const registry::BackupDetails& details = record.details;
  const registry::BackupContents& contents = details.contents;
  const bool has_begun = !details.location_id.empty() || record.restore_point_ms != 0;
  switch (fault) {
    case BackupFault::kMissing:
      return details.placeholder != registry::BackupPlaceholder::kNone;
    case BackupFault::kUnreachable:
      return contents.failing_since_ms != 0 && !has_begun;
    case BackupFault::kFailing:
      return contents.failing_since_ms != 0 && has_begun &&
             backup.seconds_since(contents.failing_since_ms).value_or(kFailingSecondsMax) >=
                 std::min(record.max_age_seconds, kFailingSecondsMax);
    case BackupFault::kInFuture:
      return has_future_time(backup);
    case BackupFault::kVerifyFailed:
      // A period that begins after the finding no longer relies on the damaged files.
      return details.damage_found_ms != 0 && contents.oldest_point_ms <= details.damage_found_ms;
    case BackupFault::kHistoryLost:
      return details.history_lost_ms != 0 &&
             !is_overdue(backup, details.history_lost_ms, contents.keep_seconds);
    case BackupFault::kStale:
      return has_stale_keys(backup);
    case BackupFault::kOverdue:
      // A single backup before an upgrade may grow old beside a continuous one.
      return record.max_age_seconds == 0 && record.restore_point_ms == newest_ms &&
             is_overdue(backup, newest_ms, kOverdueSeconds);
    case BackupFault::kBaseStale:
      return is_overdue(backup, contents.base_ms, contents.base_max_age_seconds);
    case BackupFault::kGroupsStale:
      return !contents.groups.empty() && is_part_overdue(backup, contents.groups.front());
    case BackupFault::kUsersStale:
      return contents.users && is_part_overdue(backup, *contents.users);
    case BackupFault::kOtherHistory:
      return record.checks.is_of_other_history;
    case BackupFault::kLastPointFailed:
      return has_failed_last_point(backup);
    case BackupFault::kUnverified:
      return is_unverified(backup);
    case BackupFault::kAgentOld:
      return record.checks.is_agent_old && !record.follower.empty();
  }
  return false;
}

/// Nothing says that a cluster which came from a single `backup save` was backed up regularly.
bool is_missing_for_too_long(const BackupHealth& backup) {
  return backup.record.details.placeholder == registry::BackupPlaceholder::kAfterContinuous &&
         is_overdue(backup, backup.record.reported_ms, kMissingSecondsMax);
}

std::string older_than(uint32_t seconds) { return "older than " + std::to_string(seconds) + " s"; }

std::string stale_groups_text(const BackupHealth& backup) {
  NameList stale;
  for (const registry::BackupPart& part : backup.record.details.contents.groups) {
    if (is_part_overdue(backup, part)) stale.add(part.group);
  }
  return (stale.count() == 1 ? "group " : "groups ") + stale.text();
}

/// What follows the backup's name in the problem's summary.
std::string backup_remark(const BackupHealth& backup, BackupFault fault) {
  const registry::BackupRecord& record = backup.record;
  const registry::BackupContents& contents = record.details.contents;
  switch (fault) {
    case BackupFault::kMissing:
      return "from " + record.location;
    case BackupFault::kUnreachable:
    case BackupFault::kFailing:
      return record.details.last_error;
    case BackupFault::kVerifyFailed:
      return record.details.verify_error;
    case BackupFault::kInFuture:
    case BackupFault::kHistoryLost:
    case BackupFault::kAgentOld:
      return record.location;
    case BackupFault::kOtherHistory:
      return "epoch " + record.checks.epoch + " in " + record.location;
    case BackupFault::kLastPointFailed:
      return record.checks.last_point_error;
    case BackupFault::kUnverified:
      return "not within " + std::to_string(record.checks.verify_max_age_seconds) + " s";
    case BackupFault::kStale:
      if (record.restore_point_ms == 0) return "no restore point yet";
      return backup.age_seconds ? older_than(record.max_age_seconds) : "dated in the future";
    case BackupFault::kOverdue:
      return "older than 26 hours";
    case BackupFault::kBaseStale:
      return older_than(contents.base_max_age_seconds);
    case BackupFault::kGroupsStale:
      return stale_groups_text(backup);
    case BackupFault::kUsersStale:
      return older_than(contents.groups_max_age_seconds);
  }
  return {};
}

/// The command is for `first`, which is one of the backups that have the fault.
Problem backup_problem(BackupFault fault, const registry::BackupRecord& first) {
  const std::string& name = first.name;
  // Only such a follower can replace what it has reported.
  const bool is_continuous = !first.details.location_id.empty();
  const ProblemCode code = code_of(fault);
  const std::string status = "multiraftctl backup status";
  const std::string read_log = "Read the log of multiraftctl backup follow. For details";
  switch (fault) {
    case BackupFault::kMissing:
      return {code, "this cluster has had no backup since it was restored",
              "Start multiraftctl backup follow with a new location, or run multiraftctl backup "
              "save. If this cluster needs no backup, give its nodes -expect_backup_s=0, and run",
              "multiraftctl backup forget " + name};
    case BackupFault::kUnreachable:
      return {code, "backups whose agent has never been able to use its location",
              "Correct the location, the endpoint or the credentials of multiraftctl backup "
              "follow. If you have chosen another location, delete this record",
              "multiraftctl backup forget " + name};
    case BackupFault::kFailing:
      return {code, "backups whose agent keeps failing", read_log, status};
    case BackupFault::kInFuture:
      return {
          code, "backups with a date in the future, whose age is therefore unknown",
          std::string("Correct the clocks of the nodes. If the date remains, ") +
              (is_continuous ? "save a new base" : "delete the record, and save the backup again"),
          (is_continuous ? "multiraftctl backup now " : "multiraftctl backup forget ") + name};
    case BackupFault::kVerifyFailed:
      return {code, "backups in which multiraftctl backup verify has found damage",
              is_continuous ? "Check the storage. If the newest restore points are affected, a "
                              "running agent saves a new base. To accept the loss of older ones"
                            : "Check the storage, and save a new backup",
              is_continuous ? "multiraftctl backup accept-loss " + name
                            : "multiraftctl backup save LOCATION"};
    case BackupFault::kHistoryLost:
      return {code, "backups that have lost restore points which they were to keep",
              "Find out what has deleted or damaged their files. multiraftctl backup status shows "
              "what remains. To accept the loss",
              "multiraftctl backup accept-loss " + name};
    case BackupFault::kBaseStale:
      return {code, "backups whose newest base is overdue", read_log, status};
    case BackupFault::kGroupsStale:
      return {code, "backups whose copies of groups or etcd stores are overdue",
              "Check that these groups are available. " + read_log, status};
    case BackupFault::kUsersStale:
      return {code, "backups whose copy of the users is overdue", read_log, status};
    case BackupFault::kOtherHistory:
      return {code, "backups of the history before this cluster was copied or rewound",
              "If this cluster replaces the original one, start multiraftctl backup follow with "
              "--adopt-epoch and the epoch from multiraftctl cluster status. If it is a copy, stop "
              "its agent, give that a new location, and then delete this record",
              "multiraftctl backup forget " + name};
    case BackupFault::kLastPointFailed:
      return {code, "backups whose agent has stopped without saving the last writes",
              "Keep this cluster running, and start multiraftctl backup follow again. Then",
              "multiraftctl backup now --point --wait " + name};
    case BackupFault::kUnverified:
      return {code, "backups whose files have not been verified in time",
              "Check that multiraftctl backup follow is running and can read its location. To "
              "verify all files now",
              "multiraftctl --endpoints ENDPOINTS backup verify LOCATION"};
    case BackupFault::kOverdue:
      return {code, "the newest backup of this cluster is overdue",
              "Check the job that runs it. If it runs less often than daily, give it a --max-age",
              "multiraftctl backup save LOCATION"};
    case BackupFault::kAgentOld:
      return {code, "backups whose agent is older than the cluster, and so omits newer checks",
              "Restart multiraftctl backup follow with the version of the nodes. For details",
              status};
    case BackupFault::kStale:
      break;
  }
  return {code, "backups that have no restore point within their maximum age",
          "Check that multiraftctl backup follow or the scheduled backup save is running, and "
          "read its log. If a backup is no longer needed, delete its record with multiraftctl "
          "backup forget. For details",
          "multiraftctl backup list"};
}

}  // namespace

ProblemCode code_of(BackupFault fault) {
  static constexpr ProblemCode kCodes[] = {
      "backup_missing",           "backup_other_history", "backup_unreachable",
      "backup_failing",           "backup_in_future",     "backup_verify_failed",
      "backup_history_lost",      "backup_stale",         "backup_overdue",
      "backup_base_stale",        "backup_groups_stale",  "backup_users_stale",
      "backup_last_point_failed", "backup_unverified",    "backup_agent_old"};
  static_assert(std::size(kCodes) == std::size(kBackupFaults));
  return kCodes[static_cast<size_t>(fault)];
}

std::vector<BackupHealth> assess_backups(const registry::BackupTable& records, uint64_t now_ms) {
  std::vector<BackupHealth> backups;
  backups.reserve(records.size());
  uint64_t newest_ms = 0;
  for (const auto& record : records) newest_ms = std::max(newest_ms, record.restore_point_ms);
  for (const registry::BackupRecord& record : records) {
    BackupHealth& backup = backups.emplace_back(BackupHealth{.record = record, .now_ms = now_ms});
    backup.age_seconds = backup.seconds_since(record.restore_point_ms);
    for (const BackupFault fault : kBackupFaults) {
      if (has_backup_fault(backup, fault, newest_ms)) backup.faults.push_back(fault);
    }
  }
  return backups;
}

std::vector<BackupHealth> describe_backups(const registry::RegistryView& view, uint64_t now_ms) {
  std::vector<BackupHealth> backups = assess_backups(*view.backups(), now_ms);
  const bool has_checks = has_feature(view.cluster_version(), Feature::kBackupChecks);
  const uint64_t access_digest = has_checks ? registry::access_digest(view) : 0;
  for (BackupHealth& backup : backups) {
    if (has_checks) backup.cluster_epoch = view.epoch();
    backup.access_digest = access_digest;
  }
  return backups;
}

Problem no_backup_problem() {
  return {.code = code_of(BackupFault::kMissing),
          .summary = "this cluster has no backup",
          .advice =
              "If it needs none, give its nodes -expect_backup_s=0. Otherwise schedule "
              "multiraftctl backup save, or start a continuous backup",
          .command = "multiraftctl backup follow LOCATION",
          .is_notice = true};
}

void add_backup_problems(const std::vector<BackupHealth>& backups, std::vector<Problem>& problems) {
  for (const BackupFault fault : kBackupFaults) {
    NameList names;
    bool is_notice = fault == BackupFault::kMissing || fault == BackupFault::kOverdue ||
                     fault == BackupFault::kAgentOld;
    for (const BackupHealth& backup : backups) {
      if (!backup.has(fault)) continue;
      names.add(backup.record.name, " (" + backup_remark(backup, fault) + ")");
      is_notice &= !is_missing_for_too_long(backup);
    }
    if (names.count() == 0) continue;
    const auto first = std::ranges::find_if(
        backups, [fault](const BackupHealth& each) { return each.has(fault); });
    Problem problem = backup_problem(fault, first->record);
    problem.is_notice = is_notice;
    add_problem(problems, names, std::move(problem));
  }
}

}  // namespace multiraft::service
