#pragma once
// Finds out from a survey of the cluster whether a restore would get stuck. A pure function.

#include <cstdint>
#include <map>
#include <vector>

#include "backup/answers.h"
#include "multiraft/status.h"
#include "registry/restore.h"

namespace multiraft::backup {

/// What a restore loads.
struct RestoreNeeds {
  /// Explicit groups and stores, each with the port of its store, or 0 if it is none.
  std::map<GroupId, uint64_t> groups = {};
  std::vector<registry::RestoreSpan> spans = {};
};

struct RestoreObstacle {
  Status refusal;           ///< Ok if nothing is in the way.
  int64_t patience_ns = 0;  ///< How long it is worth waiting for the obstacle to go away.
};

/// Of several obstacles, it returns the one with the least patience.
RestoreObstacle find_restore_obstacle(const RestoreNeeds& needs, const ClusterSurvey& cluster);

}  // namespace multiraft::backup
