#pragma once
// Checks whether the RocksDB of a stopped node can be read, for multiraft-log.

#include <string>
#include <vector>

#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::kv {

/// The position of a group's stored state.
struct StoredPosition {
  GroupId group;
  LogIndex index;
  Term term;
};

/// Reads the positions of all groups, sorted by group. With `every_byte` also verifies all
/// checksums and the indexes of idempotency keys. kCorruption names the damaged file. Writes
/// nothing. Blocks.
Result<std::vector<StoredPosition>> verify_rocks(const std::string& directory, bool every_byte);

}  // namespace multiraft::kv
