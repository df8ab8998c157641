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
  /// nullopt: the round is over. Pause as Retry says, clear(), and look for the range again.
  std::optional<service::MemberAddress> next(const Peers& peers);
  void clear();

 private:
  std::vector<service::MemberAddress> waiting_;  ///< The best one last.
  std::vector<NodeId> offered_;
};

}  // namespace multiraft::keyspace
