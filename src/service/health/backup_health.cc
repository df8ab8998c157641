#include "service/health/backup_health.h"

#include <string>

#include "service/health/names.h"

namespace multiraft::service {

std::vector<BackupHealth> assess_backups(const registry::BackupTable& records, uint64_t now_ms) {
  // The times come from the clocks of other nodes, which may be ahead.
  const auto seconds_since = [now_ms](uint64_t ms) {
    return now_ms > ms ? (now_ms - ms) / 1000 : 0;
  };
  std::vector<BackupHealth> backups;
  backups.reserve(records.size());
  for (const registry::BackupRecord& record : records) {
    BackupHealth& backup = backups.emplace_back(BackupHealth{record});
    if (record.restore_point_ms != 0) backup.age_seconds = seconds_since(record.restore_point_ms);
    // Without a restore point, reported_ms is the time of the first report.
    const uint64_t age = backup.age_seconds.value_or(seconds_since(record.reported_ms));
    backup.is_stale = record.max_age_seconds != 0 && age > record.max_age_seconds;
  }
  return backups;
}

void add_backup_problems(const std::vector<BackupHealth>& backups, std::vector<Problem>& problems) {
  NameList stale;
  for (const BackupHealth& backup : backups) {
    if (!backup.is_stale) continue;
    stale.add(backup.record.name,
              backup.age_seconds
                  ? " (older than " + std::to_string(backup.record.max_age_seconds) + " s)"
                  : std::string(" (no restore point yet)"));
  }
  add_problem(problems, stale,
              {"backup_stale", "backups that have no restore point within their maximum age",
               "Check that multiraftctl backup follow or the scheduled backup save is running, and "
               "read its log. If a backup is no longer needed, delete its record with multiraftctl "
               "backup forget. For details",
               "multiraftctl backup list"});
}

}  // namespace multiraft::service
