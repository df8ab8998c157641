#pragma once
// Tells from saved registries whether an unsafe recovery may have cost a backup some keys.

#include <string>
#include <vector>

#include "multiraft/status.h"
#include "registry/view.h"

namespace multiraft::backup {

/// True if a recovery between these two states of a registry has replaced a range by an empty one,
/// or has continued it from a surviving copy. With an empty `before` it finds the ranges that were
/// ever lost.
bool has_range_recovery(const registry::RegistryView& before, const registry::RegistryView& after);

/// kConflict if some keys in `spans` were closed as lost when this registry was saved. The message
/// says that the backup `name` lacks them.
Status check_no_lost_keys(const std::string& name, const registry::RegistryView& saved,
                          const std::vector<registry::RestoreSpan>& spans = {{}});

/// The same for a command that would use those keys, with advice.
Status refuse_lost_keys(const std::string& name, const registry::RegistryView& saved,
                        const std::vector<registry::RestoreSpan>& spans);

}  // namespace multiraft::backup
