#pragma once
// The reads that Keyspace and KeySnapshot share.

#include <cstdint>
#include <optional>
#include <string_view>

#include "keyspace/history/snapshots.h"
#include "library/routed_call.h"
#include "multiraft/keyspace.h"

namespace multiraft::library {

/// Which state a read sees.
struct ReadSource {
  Consistency consistency = Consistency::kLinearizable;
  const keyspace::SnapshotId* snapshot = nullptr;  ///< If set, `consistency` has no effect.
};

Result<std::optional<KeyValue>> get_key(const Gate& gate, ReadSource source, std::string_view key);
Result<KeyPage> scan_keys(const Gate& gate, ReadSource source, const KeySpan& span,
                          const KeyScanOptions& options);
Result<uint64_t> count_keys(const Gate& gate, ReadSource source, const KeySpan& span);

}  // namespace multiraft::library
