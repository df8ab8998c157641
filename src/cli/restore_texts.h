#pragma once
// What `backup restore` tells the user about a restore.

#include <cstdint>
#include <string>

#include "backup/agent/point_source.h"
#include "backup/restore.h"
#include "cli/command.h"

namespace multiraft::cli {

/// Says what a restore does, and which keys become unavailable. Follows "This restores".
Result<std::string> restore_plan(Session& session, agent::PointSource& source,
                                 const backup::Restorer::Options& options);

/// The rollback that brings back the expired keys of this restore. `at_ms` is 0 for a single
/// backup.
std::string revival_command(const Arguments& arguments, uint64_t at_ms);

}  // namespace multiraft::cli
