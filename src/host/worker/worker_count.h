#pragma once
// Assigns groups to workers.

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

/// Spreads groups evenly, whatever pattern their numbers follow. The result never changes.
uint32_t worker_of_group(GroupId group, uint32_t workers);

}  // namespace multiraft::host
