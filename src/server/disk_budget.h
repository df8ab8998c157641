#pragma once
// Sizes of files and buffers that fit the budgets of host/disk/disk_budgets.h, so that a node also
// works on a small disk.

#include <algorithm>
#include <cstdint>

namespace multiraft::server {

struct DiskBudget {
  uint64_t segment_bytes = 0;   ///< At least two segments exist per worker.
  uint32_t segments_kept = 0;   ///< Before old data is copied.
  uint32_t spares_max = 0;      ///< Empty segments kept for reuse.
  uint64_t log_keep_bytes = 0;  ///< For lagging members, per group.
  uint64_t write_buffer_bytes = 0;
  uint64_t table_bytes = 0;
};

/// 1 for a disk below 1 TiB, and one more for each further 512 GiB. Table files and caches grow
/// by this factor.
inline uint64_t disk_scale(uint64_t total_bytes) {
  return total_bytes == UINT64_MAX ? 1 : std::max<uint64_t>(total_bytes >> 39, 1);
}

/// How many workers a new state directory may have, so that their logs fit into their share.
uint32_t workers_max_for_disk(uint64_t total_bytes);
/// The budget for a state directory on a disk of this size. The logs of all workers share a quarter
/// of the disk, unless their smallest size is more than that. `memtable_bytes` is the size for
/// which the memory has room.
DiskBudget disk_budget_for(uint64_t total_bytes, uint32_t workers, uint64_t memtable_bytes);

}  // namespace multiraft::server
