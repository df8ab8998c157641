#pragma once
// The oracle of `node ok-to-stop`: if the cluster says that a node may stop, the node's groups must
// accept writes without it.

#include <cstdint>

#include "operators.h"

namespace multiraft::sim {

/// Runs in half of the seeds. It needs a cluster that has recovered, and leaves nodes down, so it
/// must come last. Each step may take `limit_ns`.
void run_stop_drill(Machines& machines, Operators& operators, const Settings& settings,
                    int64_t limit_ns);

}  // namespace multiraft::sim
