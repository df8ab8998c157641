#pragma once
// Backups have the format of snapshots, without the rows of transactions and pins.

#include <memory>

#include "kv/range_descriptor.h"
#include "multiraft/state_machine.h"

namespace multiraft::kv {

/// Leaves out the restore mark, the ticket floor and the pins. They mean nothing in another
/// cluster, and older clients cannot decode them.
RangeDescriptor descriptor_for_backup(RangeDescriptor descriptor);

/// The snapshot of a group without its locks, records, fences and saved rows, and with
/// descriptor_for_backup().
std::unique_ptr<SnapshotReader> without_transactions(std::unique_ptr<SnapshotReader> snapshot);

}  // namespace multiraft::kv
