#pragma once
// What this node's replica of a range says about itself.

#include <cstddef>

#include "cluster/common/node_context.h"
#include "kv/range_descriptor.h"

namespace multiraft::cluster {

struct LocalRange {
  kv::RangeDescriptor descriptor;
  size_t extents = 0;
  LogIndex applied{};
};

/// Asks no other node. `done` is called on the controller's executor. kNotFound: there is no
/// replica, or it waits for its first snapshot.
void read_local_range(NodeContext& context, GroupId range, Callback<void(Result<LocalRange>)> done);

}  // namespace multiraft::cluster
