#pragma once
// A range that was recovered from an older copy may lack a merge that the registry has recorded.
// The registry then takes the merge back (ADR 0037): the range gets its former border,
// and the absorbed range is entered again if the survivor has kept it. Otherwise a gap is left.

#include <vector>

#include "cluster/common/messages.h"
#include "cluster/common/node_context.h"

namespace multiraft::cluster {

struct MissedMerge {
  GroupId range;
  ReplicaId witness;              ///< Its state ends before the recorded border.
  uint64_t recorded_version = 0;  ///< Of the range, in the registry.
  registry::LearnGroups undoing;

  bool is_same(const MissedMerge& other) const {
    return witness == other.witness && recorded_version == other.recorded_version;
  }
};

/// Only suspicions, since all replicas may be slow to apply the log. One is certain if it is
/// found again in reports from after a successful catch_up_replica().
std::vector<MissedMerge> find_missed_merges(const registry::RegistryView& view,
                                            const std::vector<ReplicaReport>& reports);

/// True once a replica has applied all that its range had committed before the call.
void catch_up_replica(NodeContext& context, const MissedMerge& missed, Callback<void(bool)> done);

}  // namespace multiraft::cluster
