#pragma once
// Executes one round of a cut on the workers of this node.

#include "service/history/range_history.h"

namespace multiraft::service {

struct NodeServiceContext;

/// `done` is called on `executor`, which is the calling thread.
void run_cut_stage(const NodeServiceContext& context, env::Executor& executor, CutRequest request,
                   Callback<void(RoundReports)> done);

}  // namespace multiraft::service
