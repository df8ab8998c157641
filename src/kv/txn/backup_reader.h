#pragma once
// Backups have the format of snapshots, without the rows of transactions.

#include <memory>

#include "multiraft/state_machine.h"

namespace multiraft::kv {

/// The snapshot of a group without its locks, records and fences, and without its restore mark.
std::unique_ptr<SnapshotReader> without_transactions(std::unique_ptr<SnapshotReader> snapshot);

}  // namespace multiraft::kv
