#pragma once
// Collects the facts from which a recovery or a rebuild of the registry plans, in an order that
// overlooks no copy of a key.

#include <memory>
#include <vector>

#include "base/task.h"
#include "cluster/common/node_context.h"
#include "cluster/recovery/remnants.h"
#include "cluster/recovery/replica_reports.h"

namespace multiraft::cluster {

struct Survey {
  std::shared_ptr<const registry::RegistryView> view;
  std::vector<NodeId> answered = {};  ///< Ascending.
  std::vector<ReplicaReport> reports = {};
  std::vector<ReplicaReport> remnants = {};
  bool knows_remnants = false;
};

/// Asks `nodes`. The view must not be newer than their reports, because a replica that has taken
/// over since would be missing in them.
void take_survey(NodeContext& context, Remnants& remnants,
                 std::shared_ptr<const registry::RegistryView> view, std::vector<NodeId> nodes,
                 bool is_dry_run, Callback<void(Survey)> done);

/// True if a concurrent request has recovered a group since the survey began. A plan would ignore
/// the report of its successor, and could replace keys that it still has by an empty range.
/// `current` must follow a linearizable read.
bool is_outdated(const Survey& survey, const registry::RegistryView& current);

}  // namespace multiraft::cluster
