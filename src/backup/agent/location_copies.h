#pragma once
// Tells a copy of a location from the location itself at another address. Both have the same
// identity, but only the latter gets the restore points that the cluster's record shows.

#include <string>

#include "backup/agent/record.h"
#include "backup/storage/storage.h"
#include "env/env.h"

namespace multiraft::agent {

/// True if the location ends before the newest restore point of `record`, which was read earlier.
Result<bool> is_behind(storage::Storage& storage, const Record& record);

/// True if the location at `address` is certainly the one that `record` describes. At another
/// address than the record's, this waits up to half a minute for the agent's next restore point.
Result<bool> is_recorded_location(env::Environment& env, client::Client& client,
                                  storage::Storage& storage, const std::string& address,
                                  const Record& record);

/// True if no agent has the turn, or if it has not reported for a while.
bool has_no_agent(const Record& record);

}  // namespace multiraft::agent
