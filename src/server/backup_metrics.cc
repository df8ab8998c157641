#include "server/backup_metrics.h"

#include <optional>

#include "service/health/backup_health.h"

namespace multiraft::server {

// A value that does not exist has no series, because an alert would take 0 for a measurement.
void add_backups(const service::Health& health, Families& f) {
  using registry::BackupRecord;
  const auto each_age = [&](const char* name, const char* help,
                            uint64_t (*time_ms)(const BackupRecord&)) {
    for (const service::BackupHealth& backup : health.backups) {
      const std::optional<uint64_t> age = backup.seconds_since(time_ms(backup.record));
      if (age) f.gauges(name, help, "name", {{backup.record.name, *age}});
    }
  };
  each_age("multiraft_backup_age_seconds",
           "Age of the newest restore point of a backup; absent until it has one",
           [](const BackupRecord& r) { return r.restore_point_ms; });
  each_age("multiraft_backup_oldest_point_age_seconds",
           "How far back a continuous backup can restore keys",
           [](const BackupRecord& r) { return r.details.contents.oldest_point_ms; });
  each_age("multiraft_backup_base_age_seconds", "Age of the newest base of a continuous backup",
           [](const BackupRecord& r) { return r.details.contents.base_ms; });
  each_age("multiraft_backup_groups_age_seconds",
           "Longest time for which a group or etcd store has not been saved or found unchanged",
           [](const BackupRecord& r) {
             const auto& groups = r.details.contents.groups;
             return groups.empty() ? 0 : groups.front().since_ms();
           });
  each_age("multiraft_backup_users_age_seconds",
           "Time since the users were saved or found unchanged", [](const BackupRecord& r) {
             return r.details.contents.users.value_or(registry::BackupPart()).since_ms();
           });
  each_age("multiraft_backup_last_error_age_seconds",
           "Time since the agent of a backup last reported an error",
           [](const BackupRecord& r) { return r.details.last_error_ms; });
  each_age("multiraft_backup_verify_age_seconds",
           "Time since backup verify last checked a backup, whatever its result",
           [](const BackupRecord& r) { return r.details.verified_ms; });

  std::vector<Families::Labelled> limits;
  std::vector<Families::Labelled> stale;
  for (const service::BackupHealth& backup : health.backups) {
    const BackupRecord& record = backup.record;
    if (record.max_age_seconds != 0) limits.emplace_back(record.name, record.max_age_seconds);
    stale.emplace_back(record.name, backup.has(service::BackupFault::kStale));
    for (const service::BackupFault fault : service::kBackupFaults) {
      f.gauges("multiraft_backup_problem", "1 while a backup has the health problem with this code",
               "code", {{service::code_of(fault).name(), backup.has(fault)}});
      f.label_last("name", record.name);
    }
  }
  f.gauges("multiraft_backup_max_age_seconds",
           "Age at which a backup counts as stale; absent if it has no such limit", "name", limits);
  f.gauges("multiraft_backup_stale", "1 if a backup has no restore point within its maximum age",
           "name", stale);
}

}  // namespace multiraft::server
