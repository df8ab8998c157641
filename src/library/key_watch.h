#pragma once
// A watch that returns changes as soon as they arrive, and ends at its first error.

#include <memory>

#include "library/keyspace_gate.h"
#include "multiraft/keyspace.h"

namespace multiraft::library {

/// See Keyspace::watch(). The span is valid.
Result<std::unique_ptr<KeyWatch>> open_watch(std::shared_ptr<KeyspaceGate> gate,
                                             const KeySpan& span, const KeyWatchPosition& from);

}  // namespace multiraft::library
