#pragma once
// Turns a walk over records into snapshot chunks or a hash; used by both engines.

#include <memory>

#include "kv/record.h"
#include "kv/snapshot_format.h"
#include "kv/state_hash.h"
#include "multiraft/state_machine.h"

namespace multiraft::kv {

/// Reads from `cursor`, whose view is at this position.
std::unique_ptr<SnapshotReader> make_snapshot_reader(Position position,
                                                     std::unique_ptr<RecordCursor> cursor);

/// Computes the hash of the cursor's records, without those of Space::kExpiry.
Result<uint64_t> hash_of(Position position, std::unique_ptr<RecordCursor> cursor);

}  // namespace multiraft::kv
