#pragma once
// Decides where the data blocks of a table file end.

#include <rocksdb/flush_block_policy.h>

#include <memory>

namespace multiraft::kv {

/// The index of a file has one key for each block. It is built in memory, and its top level stays
/// there. A block of the usual size holds only one long key, so the index would be as large as all
/// keys together. With this policy a block grows with the length of its keys. Blocks of keys up to
/// 128 bytes keep the usual size, and every version of RocksDB reads the result.
std::shared_ptr<rocksdb::FlushBlockPolicyFactory> make_block_size_policy();

}  // namespace multiraft::kv
