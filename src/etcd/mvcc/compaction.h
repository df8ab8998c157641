#pragma once
// Discards old versions. A compaction only records its revision. Sweep commands then remove the
// obsolete rows in bounded steps.

#include <cstdint>

#include "etcd/mvcc/writer.h"

namespace multiraft::mvcc {

void run_compact(Writer& writer, const etcdserverpb::CompactionRequest& request);
void run_sweep(Writer& writer);
/// See encode_configure().
void run_configure(Writer& writer, const Settings& settings, int64_t first_revision,
                   int64_t by_clock);

}  // namespace multiraft::mvcc
