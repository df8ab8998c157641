#pragma once
// Writes many keys in few transactions, each only if nobody has changed it since it was read.

#include <cstdint>
#include <span>

#include "backup/agent/planned_write.h"
#include "base/limits.h"
#include "client/api/failure.h"
#include "multiraft/client.h"

namespace multiraft::agent {

/// Each write also has a comparison.
inline constexpr size_t kConditionalWritesMax = limits::kTransactionItemsMax / 2;

/// Blocks. It leaves out the keys that have changed, and does not say which. `client` should retry
/// temporary failures. `now_ms` is the cluster's time.
client_api::MaybeFailure write_unless_changed(client::Client& client,
                                              std::span<const PlannedWrite> writes,
                                              uint64_t now_ms);

}  // namespace multiraft::agent
