#pragma once
// Chooses the members of the groups that a restoration creates.

#include <cstddef>
#include <map>
#include <set>
#include <vector>

#include "multiraft/types.h"
#include "placement/choice.h"
#include "registry/view.h"

namespace boost::json {
class object;
}

namespace multiraft::backup {

/// Where the groups of a former cluster are to be in this one. A member stays on its node if that
/// is still in the same zone. The others are spread over the zones, preferring their former nodes
/// and then those with the fewest groups.
class Placer {
 public:
  /// `nodes` is not empty. `former` is the registry of the backup.
  Placer(const std::map<NodeId, placement::Labels>& nodes, const registry::RegistryView& former);
  /// Voters that were on `former`; or, if `voters` is given, learners beside them.
  std::vector<NodeId> place(const std::vector<NodeId>& former, const std::vector<NodeId>& voters);
  /// The body of the request that creates the group. If there are too few nodes, it also has the
  /// number of voters that the group should regain.
  boost::json::object group_json(const registry::GroupRecord& former);

 private:
  placement::Topology topology_;
  std::map<NodeId, size_t> load_;  ///< Replicas given to each node.
  std::set<NodeId> rezoned_;       ///< Nodes whose zone is not the one in the backup.
};

}  // namespace multiraft::backup
