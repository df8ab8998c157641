#pragma once
// What is wrong with the recorded backups. Pure functions; any thread.

#include <cstdint>
#include <vector>

#include "registry/backup.h"
#include "registry/view.h"
#include "service/health/health.h"

namespace multiraft::service {

inline constexpr BackupFault kBackupFaults[] = {
    BackupFault::kMissing,         BackupFault::kOtherHistory, BackupFault::kUnreachable,
    BackupFault::kFailing,         BackupFault::kInFuture,     BackupFault::kVerifyFailed,
    BackupFault::kHistoryLost,     BackupFault::kStale,        BackupFault::kOverdue,
    BackupFault::kBaseStale,       BackupFault::kGroupsStale,  BackupFault::kUsersStale,
    BackupFault::kLastPointFailed, BackupFault::kUnverified,   BackupFault::kAgentOld};

ProblemCode code_of(BackupFault fault);

/// One for each record, in the same order.
std::vector<BackupHealth> assess_backups(const registry::BackupTable& records, uint64_t now_ms);
/// The same for a response, with what an agent needs to know about the cluster.
std::vector<BackupHealth> describe_backups(const registry::RegistryView& view, uint64_t now_ms);
/// The notice for a cluster without any record.
Problem no_backup_problem();
void add_backup_problems(const std::vector<BackupHealth>& backups, std::vector<Problem>& problems);

}  // namespace multiraft::service
