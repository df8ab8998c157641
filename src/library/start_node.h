#pragma once

#include <memory>

#include "base/version_range.h"
#include "multiraft/node_host.h"

namespace multiraft::library {

/// Implements NodeHost::start(). Tests pass fewer versions to create a cluster of an old release.
Result<std::unique_ptr<NodeHost>> start_node(Options options, Listener* listener,
                                             const VersionRange& versions);

}  // namespace multiraft::library
