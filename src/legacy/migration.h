#pragma once
// Converts a state directory of the release 17b2f40 to today's formats (README.md).

#include <cstdint>
#include <string>

#include "base/limits.h"
#include "env/env.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace rocksdb {
class Env;
}

namespace multiraft::legacy {

struct MigrationOptions {
  std::string state_dir;
  std::string kv_directory;  ///< Where its RocksDB is.
  NodeId node;
  bool memory_engine = false;
  /// Of the new logs. Small ones need the least space, and later segments may have another size.
  uint64_t segment_bytes = limits::kLogSegmentBytesMin;
  rocksdb::Env* rocks_env = nullptr;  ///< Null: the system's.
};

/// Does nothing unless the directory is one of 17b2f40. Locks it meanwhile, and blocks. After a
/// crash or an error the next call does the rest; the message of an error says whether the old
/// program can still use the directory.
Status migrate(env::Environment& env, const MigrationOptions& options);

}  // namespace multiraft::legacy
