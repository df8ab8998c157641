// The records of backups, and the commands that change them.

#include <algorithm>
#include <memory>
#include <utility>

#include "base/utf8.h"
#include "registry/backup.h"
#include "registry/registry.h"
#include "registry/rules.h"

namespace multiraft::registry {
namespace {

bool is_follower_id(std::string_view id) { return id.empty() || is_feed_name(id); }

/// Locations are printed to terminals and logs.
bool is_location(std::string_view text) {
  const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
  return text.size() <= kBackupLocationBytesMax && is_utf8(text) &&
         std::ranges::none_of(text, is_control);
}

}  // namespace

std::string fault_of(const ReportBackup& report) {
  if (!is_feed_name(report.name)) return "the name of a backup " + feed_name_rule();
  if (!is_follower_id(report.follower.value_or("")) || !is_follower_id(report.replaces)) {
    return "the id of a follower " + feed_name_rule();
  }
  if (is_location(report.location.value_or(""))) return {};
  return "the location of a backup must be UTF-8 of at most " +
         std::to_string(kBackupLocationBytesMax) + " bytes, without control characters";
}

bool are_valid(const BackupTable& backups) {
  for (size_t i = 0; i < backups.size(); ++i) {
    const BackupRecord& backup = backups[i];
    if (!fault_of(ReportBackup{backup.name, backup.location, backup.follower}).empty()) {
      return false;
    }
    if (backup.reports == 0 || (i > 0 && backup.name <= backups[i - 1].name)) return false;
  }
  return backups.size() <= kBackupsMax;
}

RegistryOutcome Registry::store_backups(BackupTable backups) {
  edit().backups_ = std::make_shared<const BackupTable>(std::move(backups));
  return done();
}

RegistryOutcome Registry::run(const ReportBackup& c) {
  if (view_->empty()) return no_cluster();
  if (std::string fault = fault_of(c); !fault.empty()) return invalid(std::move(fault));
  if (c.restore_point_ms > c.now_ms && c.restore_point_ms - c.now_ms > kRestorePointLeadMsMax) {
    return invalid("the restore point is more than an hour in the future: check the clocks");
  }
  BackupTable backups = *view_->backups();
  auto backup = std::ranges::lower_bound(backups, c.name, {}, &BackupRecord::name);
  if (backup == backups.end() || backup->name != c.name) {
    if (backups.size() == kBackupsMax) {
      return exhausted("the cluster has records of " + std::to_string(kBackupsMax) +
                       " backups, its limit: delete one with multiraftctl backup forget");
    }
    backup = backups.insert(backup, BackupRecord{c.name});
  }
  const std::string& holder = backup->follower;
  if (!holder.empty() && holder != c.follower && holder != c.replaces) {
    return conflict("backup " + c.name + " has the follower " + holder +
                    ": if that process has ended, name it in \"replaces\"");
  }
  if (c.location) backup->location = *c.location;
  if (c.follower) backup->follower = *c.follower;
  if (c.max_age_seconds) backup->max_age_seconds = *c.max_age_seconds;
  backup->restore_point_ms = std::max(backup->restore_point_ms, c.restore_point_ms);
  // A follower whose first base keeps failing must become stale although it reports.
  if (backup->reports == 0 || backup->restore_point_ms != 0) backup->reported_ms = c.now_ms;
  ++backup->reports;
  return store_backups(std::move(backups));
}

RegistryOutcome Registry::run(const DeleteBackup& c) {
  BackupTable backups = *view_->backups();
  if (std::erase_if(backups, [&c](const BackupRecord& each) { return each.name == c.name; }) == 0) {
    return not_found("there is no backup with this name; multiraftctl backup list shows them");
  }
  return store_backups(std::move(backups));
}

}  // namespace multiraft::registry
