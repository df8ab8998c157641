#pragma once
// Estimates what a write to a store will cost, before it is proposed.

#include "admission/write_windows.h"
#include "etcd/mvcc/command.h"

namespace multiraft::etcd {

/// `request` must be the valid message of a command of this kind.
admission::WriteWindows::Write measure_write(GroupId store, mvcc::Kind kind,
                                             const google::protobuf::Message& request);

}  // namespace multiraft::etcd
