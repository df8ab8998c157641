#pragma once
// The latest that a location knows about users, tokens and revocations.

#include <vector>

#include "backup/agent/layout.h"
#include "backup/storage/storage.h"
#include "registry/view.h"

namespace multiraft::agent {

/// Reads the registry that was saved last, also in an archive that is still being saved. If the
/// cluster was rewound after `point`, that registry has forgotten what was withdrawn in between, so
/// the result also has the last registry of each earlier epoch since `point`.
///
/// kCorruption if one of them is damaged or lost, unless the caller `accepts_older` ones instead.
Result<std::vector<registry::RegistryView>> read_newest_registries(storage::Storage& location,
                                                                   const Point& point,
                                                                   bool accepts_older);

}  // namespace multiraft::agent
