#include "placement/types.h"

#include "base/assert.h"

namespace multiraft::placement {

std::string_view reason_name(Reason reason) {
  switch (reason) {
    case Reason::kDeadNode:
      return "dead_node";
    case Reason::kLeavingNode:
      return "leaving_node";
    case Reason::kMissingReplica:
      return "missing_replica";
    case Reason::kSurplusReplica:
      return "surplus_replica";
    case Reason::kRole:
      return "role";
    case Reason::kConstraint:
      return "constraint";
    case Reason::kIsolation:
      return "isolation";
    case Reason::kSpread:
      return "spread";
    case Reason::kNoProgress:
      return "no_progress";
    case Reason::kRuleBorder:
      return "rule_border";
    case Reason::kFullDisk:
      return "full_disk";
    case Reason::kDrainingNode:
      return "draining_node";
    case Reason::kSlowNode:
      return "slow_node";
    case Reason::kLeaderPreference:
      return "leader_preference";
    case Reason::kLeaderBalance:
      return "leader_balance";
    case Reason::kHotNode:
      return "hot_node";
    case Reason::kBalance:
      return "balance";
    case Reason::kSmallRanges:
      return "small_ranges";
  }
  MR_UNREACHABLE("a reason without a name");
}

std::string_view action_name(ActionKind kind) {
  switch (kind) {
    case ActionKind::kMoveReplica:
      return "move_replica";
    case ActionKind::kAddReplica:
      return "add_replica";
    case ActionKind::kRemoveReplica:
      return "remove_replica";
    case ActionKind::kChangeRole:
      return "change_role";
    case ActionKind::kCancelMove:
      return "cancel_move";
    case ActionKind::kTransferLeader:
      return "transfer_leader";
    case ActionKind::kDivide:
      return "divide";
    case ActionKind::kMerge:
      return "merge";
  }
  MR_UNREACHABLE("an action without a name");
}

std::string Action::to_string() const {
  std::string text(action_name(kind));
  text += " range " + multiraft::to_string(range);
  if (right) text += " with range " + multiraft::to_string(right);
  if (from) text += " from node " + multiraft::to_string(from);
  if (to) text += " to node " + multiraft::to_string(to);
  if (!key.empty()) text += " at \"" + key + "\"";
  text += ": ";
  text += reason_name(reason);
  return text;
}

}  // namespace multiraft::placement
