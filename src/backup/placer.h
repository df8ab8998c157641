#pragma once
// Chooses the members of the groups that a restoration creates.

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "multiraft/types.h"
#include "registry/types.h"

namespace multiraft::backup {

/// Where the groups of a former cluster are to be in this one: on the same nodes where these are
/// there, else on those with the fewest groups, and never on more nodes than there are.
class Placer {
 public:
  /// `nodes` has at least one id, in ascending order.
  explicit Placer(const std::vector<NodeId>& nodes,
                  uint64_t cluster_version = kSupportedVersions.max);
  /// Voters or learners that were on `former`, besides those on `taken`.
  std::vector<NodeId> place(const std::vector<NodeId>& former, const std::vector<NodeId>& taken);
  /// The body of the request that creates the group. If there are too few nodes, it also has the
  /// number of voters that the group should regain.
  std::string group_json(const registry::GroupRecord& former);

 private:
  std::vector<std::pair<size_t, NodeId>> load_;  ///< Replicas given to each node.
  bool has_targets_;  ///< Older clusters refuse the field `target_voters`.
};

}  // namespace multiraft::backup
