#include "service/health/backup_health.h"

#include <algorithm>
#include <string>

#include "service/health/names.h"

namespace multiraft::service {
namespace {

/// A short outage of the storage is no problem yet.
constexpr uint32_t kFailingSecondsMax = 60;
/// The procedure for a restore checks health before it starts the new backup.
constexpr uint32_t kMissingSecondsMax = 3'600;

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

bool has_backup_fault(const BackupHealth& backup, BackupFault fault) {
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
    case BackupFault::kBaseStale:
      return is_overdue(backup, contents.base_ms, contents.base_max_age_seconds);
    case BackupFault::kGroupsStale:
      return !contents.groups.empty() && is_part_overdue(backup, contents.groups.front());
    case BackupFault::kUsersStale:
      return contents.users && is_part_overdue(backup, *contents.users);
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
      return record.location;
    case BackupFault::kStale:
      if (record.restore_point_ms == 0) return "no restore point yet";
      return backup.age_seconds ? older_than(record.max_age_seconds) : "dated in the future";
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
              "save. If this cluster needs no backup",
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
      "backup_missing",       "backup_unreachable",  "backup_failing", "backup_in_future",
      "backup_verify_failed", "backup_history_lost", "backup_stale",   "backup_base_stale",
      "backup_groups_stale",  "backup_users_stale"};
  static_assert(std::size(kCodes) == std::size(kBackupFaults));
  return kCodes[static_cast<size_t>(fault)];
}

std::vector<BackupHealth> assess_backups(const registry::BackupTable& records, uint64_t now_ms) {
  std::vector<BackupHealth> backups;
  backups.reserve(records.size());
  for (const registry::BackupRecord& record : records) {
    BackupHealth& backup = backups.emplace_back(BackupHealth{.record = record, .now_ms = now_ms});
    backup.age_seconds = backup.seconds_since(record.restore_point_ms);
    for (const BackupFault fault : kBackupFaults) {
      if (has_backup_fault(backup, fault)) backup.faults.push_back(fault);
    }
  }
  return backups;
}

void add_backup_problems(const std::vector<BackupHealth>& backups, std::vector<Problem>& problems) {
  for (const BackupFault fault : kBackupFaults) {
    NameList names;
    bool is_notice = fault == BackupFault::kMissing;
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
