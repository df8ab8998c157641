#pragma once
// Lets RocksDB recover after a quota, descriptors or memory were used up; only rocks_*.cc include
// this.

#include <rocksdb/env.h>

#include <memory>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::kv {

/// RocksDB knows one error of the system that passes: a full disk. After any other error in the
/// background it accepts no more writes until the database is opened again. The result is like
/// `base`, but a used-up quota is reported as a full disk, and a lack of descriptors or memory as
/// an error after which RocksDB tries again by itself. `base` must outlive the result.
std::unique_ptr<rocksdb::Env> with_passing_errors(rocksdb::Env& base);

/// True for an error after which RocksDB tries again by itself.
bool passes(const rocksdb::Status& status);

/// Converts an error; `what` describes the attempted operation.
Status from_rocks(const rocksdb::Status& status, std::string_view what);

}  // namespace multiraft::kv
