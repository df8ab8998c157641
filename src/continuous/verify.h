#pragma once
// Reads every file of a continuous backup that a restore point needs.

#include <vector>

#include "backup/progress.h"
#include "continuous/catalog.h"

namespace multiraft::continuous {

/// Returns all that is damaged or missing. Fails if the storage does. If it may write to the
/// location, it marks the damaged files, so that catalogs and the follower know of them.
Result<std::vector<Status>> verify(env::Environment& env, storage::Storage& storage,
                                   const Catalog& catalog, const backup::Progress& progress);
/// True if one of the `problems` that verify() has found in `catalog` concerns the newest point.
bool needs_new_base(storage::Storage& storage, const Catalog& catalog,
                    const std::vector<Status>& problems);

}  // namespace multiraft::continuous
