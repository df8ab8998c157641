#pragma once
// Assigns groups to workers, each of which has a log in the state directory.

#include <cstdint>
#include <string>

#include "env/file_system.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// The number of workers is fixed when a state directory is created, because a group's entries stay
/// in the log of its worker. `wanted` only applies to a new directory. Blocks.
Result<uint32_t> fixed_worker_count(env::FileSystem& fs, const std::string& state_dir,
                                    uint32_t wanted);

std::string log_directory_of(const std::string& state_dir, uint32_t worker);

/// For a node that has run as a member: kCorruption unless every worker still has a log. A worker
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
