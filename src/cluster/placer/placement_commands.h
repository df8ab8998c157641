#pragma once
// Translates between the registry and the planner, and checks moves that operators request. Pure
// functions.

#include <optional>
#include <variant>

#include "cluster/members/change_requests.h"
#include "cluster/placer/placement_messages.h"
#include "placement/types.h"
#include "registry/command.h"
#include "registry/view.h"

namespace multiraft::cluster {

/// The record of a range or explicit group in the planner's terms, with one member per node.
placement::Range planned_range(const registry::GroupRecord& range, uint64_t unix_ms);

/// The command that starts an action which the planner has based on `view`. nullopt if the action
/// does not change the registry, or would not be safe.
std::optional<registry::RegistryCommand> command_for(const registry::RegistryView& view,
                                                     const placement::Action& action,
                                                     uint64_t unix_ms);

/// An operator's request to move the replica of a range.
struct MoveReplica {
  GroupId group;
  NodeId from;
  NodeId to;
};
/// The command for the move, or its refusal. `force`: even if the range then fits its rule worse.
std::variant<registry::PlaceReplicas, ChangeResult> check_move(const registry::RegistryView& view,
                                                               const PlacementStatus& status,
                                                               const MoveReplica& move, bool force);

}  // namespace multiraft::cluster
