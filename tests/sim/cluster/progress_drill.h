#pragma once
// Requires checkpoints and a backup's snapshot within a bounded time, while transactions queue for
// one key and the nodes are as far apart as they may be. All nodes are healthy.

#include <cstdint>

#include "history_scene.h"
#include "operators.h"

namespace multiraft::sim {

/// Lets time pass. `limit_ns` is the time for the writes to end afterwards.
void run_progress_drill(HistoryScene& scene, Operators& operators, int64_t limit_ns);

}  // namespace multiraft::sim
