#pragma once
// Decides when to compare the groups whose replicas the registry does not know to be equal.

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <vector>

#include "env/clock.h"
#include "multiraft/types.h"
#include "registry/command.h"
#include "registry/view.h"

namespace multiraft::upkeep {

/// A group is the task of its first member, because "all are equal" needs every member anyway. It
/// is due when it is at rest with members or borders that were not tried yet. While the doubt
/// remains, it is due again after pauses that double. Used by one thread.
class DoubtedGroups {
 public:
  static constexpr int64_t kFirstPauseNs = 5 * env::kSecond;

  DoubtedGroups(NodeId node, int64_t pause_ns_max) : node_(node), pause_ns_max_(pause_ns_max) {}

  /// The groups to compare now; those known to differ come first. Costs nothing while the registry
  /// does not change and doubts no group of this node.
  std::vector<GroupId> due(const registry::RegistryView& view, env::MonotonicTime now);
  /// This node has read the group's state. That may take hours, so the pause begins again.
  void was_read(GroupId group, env::MonotonicTime now);

 private:
  struct Attempt {
    registry::RecordComparison of;
    int64_t pause_ns = 0;
    env::MonotonicTime next;
  };

  const NodeId node_;
  const int64_t pause_ns_max_;
  LogIndex seen_version_;
  absl::flat_hash_map<GroupId, Attempt> attempts_;
};

}  // namespace multiraft::upkeep
