#include "server/backup_metrics.h"

namespace multiraft::server {

// A value that does not exist has no series, because an alert would take 0 for a measurement.
void add_backups(const service::Health& health, Families& f) {
  std::vector<Families::Labelled> ages;
  std::vector<Families::Labelled> limits;
  std::vector<Families::Labelled> stale;
  for (const service::BackupHealth& backup : health.backups) {
    const registry::BackupRecord& record = backup.record;
    if (backup.age_seconds) ages.emplace_back(record.name, *backup.age_seconds);
    if (record.max_age_seconds != 0) limits.emplace_back(record.name, record.max_age_seconds);
    stale.emplace_back(record.name, backup.is_stale);
  }
  f.gauges("multiraft_backup_age_seconds",
           "Age of the newest restore point of a backup; absent until it has one", "name", ages);
  f.gauges("multiraft_backup_max_age_seconds",
           "Age at which a backup counts as stale; absent if it has no such limit", "name", limits);
  f.gauges("multiraft_backup_stale", "1 if a backup has no restore point within its maximum age",
           "name", stale);
}

}  // namespace multiraft::server
