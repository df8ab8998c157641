#pragma once
// How old the recorded backups are. Pure functions; any thread.

#include <cstdint>
#include <vector>

#include "registry/backup.h"
#include "service/health/health.h"

namespace multiraft::service {

/// One for each record, in the same order.
std::vector<BackupHealth> assess_backups(const registry::BackupTable& records, uint64_t now_ms);
void add_backup_problems(const std::vector<BackupHealth>& backups, std::vector<Problem>& problems);

}  // namespace multiraft::service
