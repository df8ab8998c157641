#pragma once
// Asks for a merge of two ranges whose saved values are each within the limit, but exceed it
// together. Random merges rarely meet such a pair. PinJudge notices if the snapshot is lost.

#include "history_scene.h"
#include "operators.h"

namespace multiraft::sim {

/// Lets time pass in the idle cluster. It does nothing unless the run has merges and a small limit
/// for the saved values of a range.
void run_merge_drill(HistoryScene& scene, Operators& operators, int64_t limit_ns);

}  // namespace multiraft::sim
