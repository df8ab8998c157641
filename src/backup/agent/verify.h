#pragma once
// Reads every file of a continuous backup that a restore point needs.

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/progress.h"

namespace multiraft::agent {

/// Returns all that is damaged or missing. Fails if the storage does. If it may write to the
/// location, it marks the damaged files, so that catalogs and the agent know of them.
Result<std::vector<Status>> verify(env::Environment& env, storage::Storage& storage,
                                   const Catalog& catalog, const backup::Progress& progress);
/// True if one of the `problems` that verify() has found in `catalog` concerns the newest point.
bool needs_new_base(storage::Storage& storage, const Catalog& catalog,
                    const std::vector<Status>& problems);

// -- The same in steps, for a reader that is slow and may be interrupted.

struct Finding {
  Status problem;
  std::string directory;
  std::string path;  ///< Empty if no single file is at fault.
};

/// The bases, sets and segments that can be used, by their ids.
std::map<RunId, std::string> directories_to_verify(const Catalog& catalog);
/// Reads the files of such a directory one at a time, apart from the first `skipped`, and from
/// those that the catalog has given up. Stops at the first fault. `on_intact` gets the number of
/// files that are done, and can end the call with an error.
Result<std::optional<Finding>> verify_directory(storage::Storage& storage, const Catalog& catalog,
                                                const std::string& directory, uint64_t skipped,
                                                absl::FunctionRef<Status(uint64_t)> on_intact);
/// Marks the files, and returns what verify() would: the `findings` whose directories are still
/// used, and the problems of a new catalog.
Result<std::vector<Status>> settle_findings(env::Environment& env, storage::Storage& storage,
                                            const std::vector<Finding>& findings);

}  // namespace multiraft::agent
