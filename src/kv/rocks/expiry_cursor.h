#pragma once
// Adds the rows of Space::kExpiry to a snapshot.
//
// They follow from the data rows, so they are made from those: the index may have outdated rows,
// and a range would have to step over the rows of all others in its tablet. They must be sorted by
// time, though. If they do not fit in memory, the cursor reads the data several times or takes them
// from the index after all, whichever means fewer bytes.

#include <rocksdb/db.h>

#include <cstddef>
#include <memory>

#include "base/limits.h"
#include "kv/record.h"
#include "kv/rocks/rocks_keys.h"

namespace multiraft::kv {

inline constexpr size_t kExpirySortBytesMax = 16 * limits::kMiB;

/// `rows` walks over the other spaces of `state`, and keeps `snapshot` alive.
std::unique_ptr<RecordCursor> with_expiry_rows(std::unique_ptr<RecordCursor> rows, rocksdb::DB& db,
                                               const StatePosition& state,
                                               const rocksdb::Snapshot* snapshot,
                                               size_t bytes_max = kExpirySortBytesMax);

}  // namespace multiraft::kv
