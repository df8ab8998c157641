#pragma once
// Reads every file of a continuous backup that a restore point needs.

#include <vector>

#include "backup/progress.h"
#include "continuous/catalog.h"

namespace multiraft::continuous {

/// Returns all that is damaged or missing. Fails if the storage does.
Result<std::vector<Status>> verify(env::Environment& env, storage::Storage& storage,
                                   const Catalog& catalog, const backup::Progress& progress);

}  // namespace multiraft::continuous
