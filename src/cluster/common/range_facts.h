#pragma once
// What the leader of a range knows for sure in its term.

#include "kv/range_descriptor.h"
#include "raft/types.h"

namespace multiraft::cluster {

/// Taken while no change of members or borders is in the log without being applied.
struct RangeFacts {
  Term term;
  ReplicaId leader;
  raft::ConfState members;
  kv::RangeDescriptor descriptor;
};

}  // namespace multiraft::cluster
