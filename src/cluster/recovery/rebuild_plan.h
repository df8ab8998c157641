#pragma once
// What the registry lacks, as the replicas of all groups know it. Pure.

#include <string>
#include <vector>

#include "base/span.h"
#include "cluster/recovery/replica_reports.h"
#include "registry/command.h"
#include "registry/view.h"

namespace multiraft::cluster {

struct RebuildPlan {
  std::vector<registry::KnownGroup> groups;  ///< To be added or corrected; ids ascend.
  std::vector<KeySpan> holes;                ///< Keys that no range is known to hold.
  /// Keys that two ranges claim: each goes to the one with the higher version of its borders.
  std::vector<KeySpan> overlaps;
  friend bool operator==(const RebuildPlan&, const RebuildPlan&) = default;
};

/// Borders change with a version that grows for every key, whichever range holds it: of two claims
/// the one with the higher version is newer. Members are those of the replica with the newest log.
/// Replicas that the registry knows to be removed say nothing.
RebuildPlan plan_rebuild(const registry::RegistryView& view,
                         const std::vector<ReplicaReport>& reports);

}  // namespace multiraft::cluster
