#include "placement/types.h"

#include <iterator>

namespace multiraft::placement {

std::string_view reason_name(Reason reason) {
  static constexpr std::string_view kNames[] = {
      "dead_node",  "leaving_node",  "missing_replica", "surplus_replica",   "role",
      "constraint", "isolation",     "spread",          "no_progress",       "rule_border",
      "full_disk",  "draining_node", "slow_node",       "leader_preference", "leader_balance",
      "hot_node",   "balance",       "small_ranges"};
  static_assert(std::size(kNames) == static_cast<size_t>(Reason::kSmallRanges) + 1);
  return kNames[static_cast<size_t>(reason)];
}

std::string_view action_name(ActionKind kind) {
  static constexpr std::string_view kNames[] = {"move_replica", "add_replica", "remove_replica",
                                                "change_role",  "cancel_move", "transfer_leader",
                                                "divide",       "merge"};
  static_assert(std::size(kNames) == static_cast<size_t>(ActionKind::kMerge) + 1);
  return kNames[static_cast<size_t>(kind)];
}

std::string Action::to_string() const {
  std::string text(action_name(kind));
  text += " range " + multiraft::to_string(range);
  if (right) text += " with range " + multiraft::to_string(right);
  if (from) text += " from node " + multiraft::to_string(from);
  if (to) text += " to node " + multiraft::to_string(to);
  if (also) text += " and node " + multiraft::to_string(also);
  if (!key.empty()) text += " at \"" + key + "\"";
  text += ": ";
  text += reason_name(reason);
  return text;
}

}  // namespace multiraft::placement
