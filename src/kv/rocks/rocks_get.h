#pragma once
// The one way to read a single row of the database.

#include <rocksdb/db.h>

namespace multiraft::kv {

/// Like DB::Get(), but never succeeds with an empty row. No stored row is empty, and callers take
/// an empty one for "no such key". Some releases of RocksDB return one if a read from the cache
/// meets a table file that is not open (ADR 0035); that is reported as Incomplete, like any cache
/// miss.
inline rocksdb::Status get_row(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                               const rocksdb::Slice& key, rocksdb::PinnableSlice& row) {
  row.Reset();
  rocksdb::Status status = db.Get(options, db.DefaultColumnFamily(), key, &row);
  if (!status.ok() || !row.empty()) return status;
  return options.read_tier == rocksdb::kBlockCacheTier
             ? rocksdb::Status::Incomplete()
             : rocksdb::Status::Corruption("a row is empty");
}

}  // namespace multiraft::kv
