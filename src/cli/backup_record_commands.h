#pragma once
// The parts of the backup commands that use the cluster's records. A report that fails only warns.

#include <string>
#include <vector>

#include "backup/archive.h"
#include "cli/session.h"

namespace multiraft::cli {

Exit run_backup_status(Session& session, const Arguments& arguments);

/// Tells the cluster `owner` what `backup verify` has found, if the user has given its endpoints
/// and it has a record of this location. `needs_base`: the newest restore points are affected.
/// `damage` is empty if there is none. Returns true if the record has the result.
bool report_verified(Session& session, ClusterId owner, const std::string& name,
                     const std::string& location_id, const std::string& damage, bool needs_base);
/// The same for a backup of `backup save`, if it is the cluster's latest.
void report_verified(Session& session, const backup::Archive& saved,
                     const std::vector<Status>& problems);

/// After a full restore from the continuous backup at `source`.
void report_restored(Session& session, const std::string& source);

}  // namespace multiraft::cli
