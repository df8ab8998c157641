#pragma once
// Moves of replicas to emptier nodes.

#include <string>

#include "placement/round.h"

namespace multiraft::placement {

/// Moves replicas away from disks that are nearly full.
void relieve_full_disks(Round& round);
/// Moves replicas from the fullest nodes to the emptiest.
void balance_replicas(Round& round);
/// Moves replicas away from nodes that have led more load than others for minutes, if transferring
/// leaderships does not help.
void relieve_busy_nodes(Round& round);

/// Explains to users why no replica of the range is moved for balance, or which one could be.
std::string explain_balance(const Round& round, RangeIndex index);
/// Explains why a node with less than half of the data of another gets no more. Empty if it has
/// more, or if the difference is worth a move.
std::string explain_emptiness(const Round& round, NodeIndex index);

}  // namespace multiraft::placement
