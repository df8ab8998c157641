#pragma once
// Transfers leaderships away from nodes that should not lead, to nodes that the rules prefer, and
// so that all nodes lead about the same load.

#include "placement/round.h"

namespace multiraft::placement {

/// True if the rule prefers another node for the leader, and a voter is there.
bool is_led_badly(const Round& round, RangeIndex index);

/// True if no voter is on a node that the rule prefers for the leader. No replica moves for that.
bool lacks_preferred_voter(const Model& model, const RangeState& range);

/// Transfers leaderships away from nodes that are drained, leaving or slow.
void relieve_leaders(Round& round);
/// Transfers the leadership to a node that the rule prefers, if that is possible now.
void prefer_leader(Round& round, RangeIndex index);
/// Transfers leaderships away from nodes that lead more load than others.
void balance_leaders(Round& round);

}  // namespace multiraft::placement
