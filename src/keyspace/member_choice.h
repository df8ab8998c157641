#pragma once
// Chooses which node to ask next for a range that is not here.

#include <cstddef>
#include <optional>
#include <vector>

#include "keyspace/peers.h"
#include "service/service.h"

namespace multiraft::keyspace {

/// One round over the members of a range: each is offered once, and silent ones are left out.
class MemberChoice {
 public:
  /// Adds the members of a kWrongNode error, of this node or of another one. They keep their order,
  /// and come before those that were added earlier, because they are the newer information.
  void add(const std::vector<service::MemberAddress>& members);
  /// For a request that any replica can serve: puts off the members that are clearly farther away
  /// than the nearest one.
  void prefer_near(const Peers& peers);
  /// nullopt: the round is over. Pause as Retry says, clear(), and look for the range again.
  std::optional<service::MemberAddress> next(const Peers& peers);
  void clear();

 private:
  std::vector<service::MemberAddress> waiting_;  ///< The best one last.
  std::vector<NodeId> offered_;
};

}  // namespace multiraft::keyspace
