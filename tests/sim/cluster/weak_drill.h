#pragma once
// The schedule `weak`. One node at a time is weak, so that each group keeps a healthy majority,
// while applications call the cluster and weak_judge.h judges their calls.

#include <cstdint>

#include "operators.h"

namespace multiraft::sim {

/// Needs a cluster that has just been founded. `limit_ns` is its time for each recovery. Returns
/// the number of calls that have succeeded.
uint64_t run_weak_drill(Machines& machines, Operators& operators, int64_t limit_ns);

}  // namespace multiraft::sim
