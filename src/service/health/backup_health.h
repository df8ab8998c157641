#pragma once
// What is wrong with the recorded backups. Pure functions; any thread.

#include <cstdint>
#include <vector>

#include "registry/backup.h"
#include "service/health/health.h"

namespace multiraft::service {

inline constexpr BackupFault kBackupFaults[] = {
    BackupFault::kMissing,   BackupFault::kUnreachable,  BackupFault::kFailing,
    BackupFault::kInFuture,  BackupFault::kVerifyFailed, BackupFault::kHistoryLost,
    BackupFault::kStale,     BackupFault::kBaseStale,    BackupFault::kGroupsStale,
    BackupFault::kUsersStale};

ProblemCode code_of(BackupFault fault);

/// One for each record, in the same order.
std::vector<BackupHealth> assess_backups(const registry::BackupTable& records, uint64_t now_ms);
void add_backup_problems(const std::vector<BackupHealth>& backups, std::vector<Problem>& problems);

}  // namespace multiraft::service
