#pragma once
// Decides whether the groups of a node can do without its disk. A replacement cannot be undone, and
// a disk that seems lost may only be unmounted.

#include <string>

#include "multiraft/types.h"
#include "registry/view.h"

namespace multiraft::registry {

/// Names a group whose remaining disks would hold no majority of its voters if the disk of `node`
/// were replaced. Empty if there is none. A node that is down still counts, because it may return.
std::string why_disk_is_needed(const RegistryView& view, NodeId node);

}  // namespace multiraft::registry
