#pragma once
// Makes RocksDB's flushes and compactions yield the CPU while they write table files.

#include <rocksdb/options.h>

#include "kv/rocks/background_pace.h"

namespace multiraft::kv {

/// `pace` must outlive the database. Other databases of the process, which share RocksDB's threads,
/// do not yield.
void use_yielding_jobs(const BackgroundPace& pace, rocksdb::Options& options);

}  // namespace multiraft::kv
