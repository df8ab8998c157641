#include "server/disk_budget.h"

#include <gtest/gtest.h>

#include "base/limits.h"

namespace multiraft::server {
namespace {

TEST(DiskBudget, LogsOfAllWorkers_UseAtMostAQuarterOfTheDisk) {
  for (uint64_t disk = 1024 * limits::kMiB; disk < uint64_t{1} << 42; disk += disk / 3) {
    for (uint32_t workers = 1; workers <= workers_max_for_disk(disk); ++workers) {
      const DiskBudget plan = disk_budget_for(disk, workers, 128 * limits::kMiB);
      const uint64_t segments = 2 + plan.segments_kept + plan.spares_max;
      ASSERT_LE(workers * segments * plan.segment_bytes, disk / 4) << disk << " " << workers;
      ASSERT_GE(plan.segments_kept, 1U);
    }
  }
}

TEST(DiskBudget, LargeDisk_LimitsNeitherWorkersNorSegments) {
  const uint64_t disk = uint64_t{256} << 30;
  EXPECT_EQ(workers_max_for_disk(disk), 64U);
  const DiskBudget plan = disk_budget_for(disk, 64, 16 * limits::kMiB);
  EXPECT_EQ(plan.segment_bytes, limits::kLogSegmentBytes);
  EXPECT_EQ(plan.segments_kept, 3U);
  EXPECT_EQ(plan.spares_max, 2U);
}

TEST(DiskBudget, Memtables_FollowTheMemory_AsFarAsTheDiskAllows) {
  const auto memtable_mib = [](uint64_t disk_mib, uint64_t wanted_mib) {
    return disk_budget_for(disk_mib * limits::kMiB, 1, wanted_mib * limits::kMiB)
               .write_buffer_bytes /
           limits::kMiB;
  };
  EXPECT_EQ(memtable_mib(48, 128), 1U);
  EXPECT_EQ(memtable_mib(4 << 10, 128), 16U);
  EXPECT_EQ(memtable_mib(32 << 10, 128), 64U);
  EXPECT_EQ(memtable_mib(1 << 20, 128), 128U);
  EXPECT_EQ(memtable_mib(1 << 20, 16), 16U);
}

TEST(DiskBudget, SegmentsThatAFlushFrees_AreKeptForReuse) {
  const DiskBudget plan = disk_budget_for(uint64_t{256} << 30, 4, 128 * limits::kMiB);
  EXPECT_GE(plan.spares_max * plan.segment_bytes, 2 * plan.write_buffer_bytes);
}

}  // namespace
}  // namespace multiraft::server
