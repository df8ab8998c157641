#pragma once
// Finds an unsafe recovery in the history of a continuous backup. The agent saves what the
// recovery has left, so the keys that were lost are only in the restore points before it.

#include <optional>

#include "backup/agent/catalog.h"

namespace multiraft::agent {

/// The last restore point before the latest recovery of ranges that precedes `chosen`. Nothing if
/// there was none, or if the points before it are gone. It reads two registries for each place at
/// which the agent had to begin a new chain, and fails only if the storage is unavailable.
Result<std::optional<Point>> last_point_before_recovery(storage::Storage& storage,
                                                        const Catalog& catalog,
                                                        const Point& chosen);

}  // namespace multiraft::agent
