#pragma once
// Decides what to do with level 0 shortly before RocksDB would compact it (ADR 0046).
//
// RocksDB merges level 0 with every file of the next level that lies between its first and its last
// key. Each flush begins with the groups' positions, and often ends with idempotency keys, so that
// is nearly always the whole level, however few rows the flushes have, and wherever they belong.

#include <rocksdb/metadata.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace multiraft::kv {

/// RocksDB compacts level 0 when it has reached either limit.
struct Level0Limits {
  uint64_t files = 0;
  uint64_t bytes = 0;
};

/// Level 0 has room for more files if memtables are large, because splits, snapshots and long logs
/// then cause most flushes, which leave small files.
Level0Limits level0_limits(uint64_t memtable_bytes);

/// For each file number, keys that divide the file into parts of about equal size.
using KeySamples = std::map<uint64_t, std::vector<std::string>>;

struct Level0Plan {
  /// The files to compact. If there are none, level 0 is left to RocksDB.
  std::vector<std::string> files{};
  /// 0 merges small files. Otherwise it is an empty level, from which RocksDB takes each new file
  /// separately, and merges it only with the files that it really overlaps.
  int output_level = 0;
  enum class Load : uint8_t {
    kUnknown,
    kSorted,     ///< Most rows fall between the files of the next level.
    kScattered,  ///< Most rows fall into them.
  } load = Load::kUnknown;
};

/// Pure function. A file without samples counts as scattered.
Level0Plan plan_level0(const rocksdb::ColumnFamilyMetaData& tree, const KeySamples& samples,
                       const Level0Limits& limits);

}  // namespace multiraft::kv
