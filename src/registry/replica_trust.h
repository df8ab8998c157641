#pragma once
// Decides which replicas may serve results while the replicas of a group differ. Pure functions.

#include <cstdint>

#include "registry/view.h"

namespace multiraft::registry {

/// Whether a node's replica can be trusted, according to the comparisons within its group.
enum class ReplicaTrust : uint8_t {
  kTrusted,
  kTied,   ///< No replica is known to be right, so none serves results.
  kWrong,  ///< It is wrong, or may be. Another member is trusted, and serves in its place.
};

/// A node without a replica is trusted, unless the group is tied.
ReplicaTrust trust_in(const RegistryView& view, GroupId group, NodeId node);

bool has_suspects(const GroupRecord& group);
/// True if a member may be wrong and is not being replaced for it. It may lead, and send snapshots.
bool has_suspect_source(const GroupRecord& group);
/// In a split or a merge, the replicas of `to` get the rows of those of `from` on the same nodes.
void inherit_suspects(const GroupRecord& from, GroupRecord& to);

}  // namespace multiraft::registry
