#pragma once
// Ends the files of a compaction where a sorted load will continue, so that its next files fall
// between the existing ones and need not be merged with them (ADR 0046).

#include <rocksdb/sst_partitioner.h>

#include <cstdint>
#include <memory>

namespace multiraft::kv {

/// A file ends after the groups' positions, and after a long run of similar keys. `table_bytes` is
/// the usual size of a file. There are at most two more files for each quarter of that size.
std::shared_ptr<rocksdb::SstPartitionerFactory> make_table_cuts(uint64_t table_bytes);

}  // namespace multiraft::kv
