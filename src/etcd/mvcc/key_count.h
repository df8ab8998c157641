#pragma once
// Counts the keys of a span, and reuses what earlier counts have found.

#include <cstdint>

#include "etcd/mvcc/count_memo.h"
#include "etcd/mvcc/state.h"

namespace multiraft::mvcc {

/// `revision` must be readable. `memo` must be null if that revision may still change.
int64_t count_keys(State& state, etcd_api::RequestedKeys span, int64_t revision, CountMemo* memo);

}  // namespace multiraft::mvcc
