#pragma once
// Coverage points count how often the runs of this process have reached rare situations.

namespace multiraft::sim {

/// Prints each point that was reached, with its count.
void print_coverage();
/// True if all points were reached that a long run must reach. Prints the missing ones.
bool reached_required_points(bool merges, bool history);

}  // namespace multiraft::sim
