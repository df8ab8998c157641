#pragma once
// Keeps the voters of group 1 spread over the zones, as long as no operator has chosen them.
//
// Every node joins that group as a voter. If the zones have different sizes, the loss of the
// largest one would take its majority, so some nodes of that zone become learners. So do dead
// nodes, as long as three live voters remain.

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "placement/choice.h"
#include "registry/command.h"
#include "registry/view.h"

namespace multiraft::cluster {

/// Used by one thread.
class DefaultGroupRoles {
 public:
  /// Returns nullopt for a node that is unreachable, but not yet considered dead.
  using PresenceOf = std::function<std::optional<placement::Presence>(NodeId)>;

  /// The change that makes the group's voters the largest set that survives the loss of any zone.
  /// If there is no such set, all live members vote, except that a single voter gets no second one
  /// without a third. nullopt: nothing should change now.
  std::optional<registry::PlaceReplicas> next_change(const registry::RegistryView& view,
                                                     const PresenceOf& presence_of,
                                                     uint64_t unix_ms);

 private:
  /// The last choice and what it was made from, because choosing among 64 members is too slow to
  /// repeat in every round.
  std::vector<std::pair<placement::Holder, placement::Labels>> candidates_;
  std::vector<NodeId> voters_;
};

}  // namespace multiraft::cluster
