#pragma once
// Finds out whether a placement rule would keep a node from leaving the cluster. Such a removal
// would wait for ever, so it is better refused at once.

#include <string>

#include "cluster/placer/placement_messages.h"
#include "registry/view.h"

namespace multiraft::cluster {

/// Names a range whose replica on `node` no other node may take, and says what to do. Empty if
/// there is none. Only labels count: a node that is silent, drained or full may still take the
/// replica later. A range that is on all other nodes already continues with one replica less.
std::string why_rules_keep(const registry::RegistryView& view, const PlacementStatus& status,
                           NodeId node);

}  // namespace multiraft::cluster
