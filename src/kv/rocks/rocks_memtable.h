#pragma once
// A memtable that finds keys by their hash (docs/adr/0046-a-hashed-memtable.md).

#include <rocksdb/options.h>

namespace multiraft::kv {

/// Makes the database use it; call this after write_buffer_size is set. Only for the default
/// comparator.
///
/// Reading a key and writing it again take one lookup, without a lock. Only new keys are put in
/// order (sorted_keys.h). The table takes a sixteenth of write_buffer_size, which RocksDB does not
/// count. If a huge batch overfills it, the sorted keys are searched instead. Range tombstones are
/// not in it: RocksDB keeps them apart.
void use_hashed_memtable(rocksdb::Options& options);

}  // namespace multiraft::kv
