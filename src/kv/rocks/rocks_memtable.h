#pragma once
// RocksDB's skip list with a cheaper comparison of keys.

#include <rocksdb/memtablerep.h>

#include <memory>

namespace multiraft::kv {

/// Makes the usual memtables, in the usual order: keys bytewise, the newest version first. Only for
/// a database with the default comparator.
///
/// Most of an insertion is spent comparing keys. RocksDB's own comparison passes through three
/// calls and updates a thread-local counter, which in a shared library costs more than the bytes.
std::shared_ptr<rocksdb::MemTableRepFactory> make_memtable_factory();

}  // namespace multiraft::kv
