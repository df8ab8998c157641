#pragma once
// Saves the keys of a span before a rollback changes them, when no restore point has them. The copy
// is a backup with one range and no registry (docs/formats/continuous-backup.md).

#include <cstdint>
#include <string>

#include "backup/agent/live_keys.h"
#include "backup/storage/storage.h"
#include "base/span.h"
#include "multiraft/types.h"

namespace multiraft::agent {

inline const std::string kUndoDirectory = "undo";
/// Nothing removes a copy automatically.
inline constexpr size_t kUndoCopiesMax = 100;

struct UndoCopy {
  std::string directory{};  ///< In the storage, and new.
  ClusterId cluster{};
  uint64_t time_ms = 0;
  KeySpan span{};
  std::string epoch{};  ///< See backup::Archive::epoch.
};

/// Blocks. Saves the remaining `keys`, which are those of the span, and returns their number.
Result<uint64_t> save_undo_copy(storage::Storage& storage, const UndoCopy& copy, LiveKeys& keys);

}  // namespace multiraft::agent
