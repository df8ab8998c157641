#pragma once
// Tells from saved registries whether an unsafe recovery may have cost a backup some keys.

#include "registry/view.h"

namespace multiraft::backup {

/// True if a recovery between these two states of a registry has replaced a range by an empty one,
/// or has continued it from a surviving copy. With an empty `before` it finds the ranges that were
/// ever lost.
bool has_range_recovery(const registry::RegistryView& before, const registry::RegistryView& after);

}  // namespace multiraft::backup
