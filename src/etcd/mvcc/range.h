#pragma once
// The call Range.

#include <cstdint>

#include "etcd/mvcc/count_memo.h"
#include "etcd/mvcc/state.h"

namespace multiraft::mvcc {

/// Fills all but the header. The request is valid and its revision was checked; without one it
/// reads at `now`. `counts` may be null.
void run_range(State& state, const etcdserverpb::RangeRequest& request, int64_t now,
               CountMemo* counts, etcdserverpb::RangeResponse& response);

}  // namespace multiraft::mvcc
