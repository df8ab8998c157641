#pragma once
// Lets small ranges claim the sizes of large ones.

#include <cstdint>
#include <memory>

#include "kv/kv_engine.h"

namespace multiraft::sim {

/// The result reports `factor` bytes for each byte of keys and values, and is otherwise `real`.
std::shared_ptr<const kv::KvReader> with_declared_size(std::shared_ptr<const kv::KvReader> real,
                                                       uint64_t factor);

}  // namespace multiraft::sim
