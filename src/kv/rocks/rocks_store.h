#pragma once
// What the RocksDB engine offers to the commands of a store that do not fit into memory.

#include <memory>

#include "kv/rocks/rocks_engine.h"
#include "kv/store/store_runner.h"

namespace multiraft::kv {

/// For the command after the state's applied index. Called on the group's worker.
StoreRunner::Spilling spilling_of(const std::shared_ptr<RocksState>& state);

}  // namespace multiraft::kv
