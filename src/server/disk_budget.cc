#include "server/disk_budget.h"

#include <algorithm>

#include "base/limits.h"
#include "host/disk/disk_budgets.h"
#include "host/log_retention.h"

namespace multiraft::server {
namespace {

using host::kActiveLogSegments;
using limits::kMiB;

constexpr uint64_t kSmallDiskBytes = 1024 * kMiB;
constexpr uint64_t kSegmentsKeptMax = 3;
constexpr uint64_t kUsualSpares = 2;
constexpr uint64_t kTableScaleMax = 8;
/// Memtables above 16 MiB need a large disk, because level 0 and the next level hold eight of them
/// each, and compacting these takes as much space again.
constexpr uint64_t kLargeMemtableDivisor = 512;

/// `total / part` in whole MiB, between `least` and `most`.
uint64_t share(uint64_t total, uint64_t part, uint64_t least, uint64_t most) {
  return std::clamp(total / part / kMiB * kMiB, least, most);
}

}  // namespace

uint32_t workers_max_for_disk(uint64_t total) {
  if (total < kSmallDiskBytes) return total < 256 * kMiB ? 1 : 2;
  const uint64_t smallest_log = host::kLogSegmentsMin * limits::kLogSegmentBytesMin;
  return static_cast<uint32_t>(
      std::min<uint64_t>(host::disk_budget(host::DiskUse::kLogs, total) / smallest_log, 64));
}

DiskBudget disk_budget_for(uint64_t total, uint32_t workers, uint64_t memtable_bytes) {
  DiskBudget plan;
  plan.write_buffer_bytes =
      std::min(memtable_bytes, std::max(share(total, 48, 1 * kMiB, 16 * kMiB),
                                        share(total, kLargeMemtableDivisor, 0, UINT64_MAX)));
  const uint64_t log_bytes = host::disk_budget(host::DiskUse::kLogs, total) / workers;
  plan.segment_bytes = share(
      std::min(total / 64, log_bytes / (kActiveLogSegments + kSegmentsKeptMax + kUsualSpares)), 1,
      limits::kLogSegmentBytesMin, limits::kLogSegmentBytes);
  const uint64_t segments = total < kSmallDiskBytes ? 0 : log_bytes / plan.segment_bytes;
  const uint64_t inactive = std::max(segments, kActiveLogSegments + 1) - kActiveLogSegments;
  plan.segments_kept = static_cast<uint32_t>(std::min(inactive, kSegmentsKeptMax));
  // After a flush, many logs are cut at once. Segments that are deleted then would soon have to be
  // created again, and filled with zeros.
  const uint64_t spares =
      std::max(kUsualSpares, 4 * plan.write_buffer_bytes / limits::kLogSegmentBytes);
  plan.spares_max = static_cast<uint32_t>(std::min(inactive - plan.segments_kept, spares));
  plan.log_keep_bytes = share(total, 32, 1 * kMiB, 32 * kMiB);
  // Each file needs a descriptor, and a larger one makes each compaction longer.
  plan.table_bytes =
      share(total, 24, 2 * kMiB, 32 * kMiB) * std::min(disk_scale(total), kTableScaleMax);
  return plan;
}

}  // namespace multiraft::server
