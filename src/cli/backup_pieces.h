#pragma once
// The options with which commands continue or share a backup or a restore.

#include <string>

#include "backup/restore.h"
#include "backup/save.h"
#include "backup/snapshot_holder.h"
#include "cli/command.h"
#include "cli/session.h"

namespace multiraft::cli {

/// Waits for the plan, because the other command first saves the explicit groups.
Status join_save(Session& session, storage::Storage& files, backup::Saver& saver,
                 const backup::Clients& clients);
/// Begins again if there is nothing to continue.
Result<backup::Archive> continue_save(Session& session, storage::Storage& files,
                                      backup::Saver& saver, backup::SnapshotHolder& snapshots);
/// Returns what is wrong, or an empty string.
std::string read_share(const Arguments& arguments, backup::Restorer::Options& options);

}  // namespace multiraft::cli
