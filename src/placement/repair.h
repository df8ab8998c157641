#pragma once
// Finds the next step for a range that does not meet its rule.

#include <optional>
#include <string_view>

#include "placement/round.h"

namespace multiraft::placement {

/// Why nothing is done for a range that could be improved, or moved for balance.
enum class Obstacle : uint8_t {
  kNone,
  kUnderWay,      ///< An operation is already in progress.
  kNotAsked,      ///< An explicit group: left to its users.
  kOff,           ///< See Options::essentials_only.
  kNoMajority,    ///< Too many of its voters do not respond.
  kNoNode,        ///< No other node would be better.
  kNodesReceive,  ///< The better nodes must first receive other replicas.
  kMemberSilent,  ///< Not urgent, so it waits until all members respond.
  // Only for moves that balance the nodes.
  kNoLoad,
  kCameRecently,
  kSmall,
};
std::string_view obstacle_text(Obstacle obstacle);

struct Step {
  std::optional<Action> action = {};
  Obstacle obstacle = Obstacle::kNone;
};

/// If there is neither an action nor an obstacle, the range meets its rule. An action always
/// improves the fit, never removes a working voter that the rule needs, and respects the limits.
Step next_repair(const Round& round, RangeIndex index);

}  // namespace multiraft::placement
