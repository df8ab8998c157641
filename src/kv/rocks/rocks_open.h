#pragma once
// Opens a database with any supported RocksDB: up to 9.10 it is returned as a raw pointer, and from
// 11 on only as a unique_ptr.

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#include <memory>
#include <string>
#include <utility>

namespace multiraft::kv {

enum class RocksAccess { kReadWrite, kReadOnly };

inline rocksdb::Status open_rocks(const rocksdb::Options& options, const std::string& directory,
                                  std::unique_ptr<rocksdb::DB>& db,
                                  RocksAccess access = RocksAccess::kReadWrite) {
#if ROCKSDB_MAJOR >= 10
  std::unique_ptr<rocksdb::DB> opened;
#else
  rocksdb::DB* opened = nullptr;
#endif
  rocksdb::Status status = access == RocksAccess::kReadOnly
                               ? rocksdb::DB::OpenForReadOnly(options, directory, &opened)
                               : rocksdb::DB::Open(options, directory, &opened);
  db = std::unique_ptr<rocksdb::DB>(std::exchange(opened, nullptr));
  return status;
}

}  // namespace multiraft::kv
