#pragma once
// The threads that flush and compact one database.

#include <rocksdb/env.h>

#include <memory>

namespace multiraft::kv {

/// Like the system's environment, but it starts its own background threads, and ends them when it
/// is destroyed. RocksDB's would be shared by all databases of the process, never end, receive the
/// program's signals, and be missing in a forked child. It must outlive its database.
std::unique_ptr<rocksdb::Env> make_env_with_own_threads();

}  // namespace multiraft::kv
