#pragma once
// The logs in a state directory, and the assignment of groups to workers.

#include <cstdint>
#include <string>

#include "env/file_system.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::host {

inline constexpr uint32_t kWorkersMax = 64;

/// The number of logs, which is 1 for a new directory. One that was created before cluster version
/// 7 may have more, each with the groups of one worker. Blocks.
Result<uint32_t> log_count(env::FileSystem& fs, const std::string& state_dir);
/// Makes the first log the only one. The next call of log_count() deletes the others. Blocks.
Status record_merged_logs(env::FileSystem& fs, const std::string& state_dir);

std::string log_directory_of(const std::string& state_dir, uint32_t log);

/// For a node that has run as a member: kCorruption unless it still has all of its logs. It
/// would otherwise create an empty one, and its replicas would forget votes and writes. From
/// Feature::kLogEnds on, each log must also have its newest segment. `cluster_version` is that of
/// the node file, which is saved only after this release has opened the logs. Blocks.
Status check_logs_exist(env::FileSystem& fs, const std::string& state_dir,
                        uint32_t cluster_version);
/// The same for a directory of an old format, to which `multiraft-log repair` does not apply.
Status check_logs_exist_without_advice(env::FileSystem& fs, const std::string& state_dir);

/// Spreads groups evenly, whatever pattern their numbers follow. The result never changes.
uint32_t worker_of_group(GroupId group, uint32_t workers);

}  // namespace multiraft::host
