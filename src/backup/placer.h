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
  /// Ids ascend; one at least.
  explicit Placer(const std::vector<NodeId>& nodes);
  /// Voters or learners that were on `former`, besides those on `taken`.
  std::vector<NodeId> place(const std::vector<NodeId>& former, const std::vector<NodeId>& taken);
  /// The members of a group, as the JSON list of a request.
  std::string members_json(const registry::GroupRecord& former);

 private:
  std::vector<std::pair<size_t, NodeId>> load_;  ///< Replicas given to each node.
};

}  // namespace multiraft::backup
