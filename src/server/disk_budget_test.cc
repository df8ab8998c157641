#include "server/disk_budget.h"

#include <gtest/gtest.h>

#include "base/limits.h"

namespace multiraft::server {
namespace {

TEST(DiskBudget, LogsOfAllWorkers_UseAtMostAQuarterOfTheDisk) {
  for (uint64_t disk = 1024 * limits::kMiB; disk < uint64_t{1} << 42; disk += disk / 3) {
    for (uint32_t workers = 1; workers <= workers_max_for_disk(disk); ++workers) {
      const DiskBudget plan = disk_budget_for(disk, workers);
      const uint64_t segments = 2 + plan.segments_kept + plan.spares_max;
      ASSERT_LE(workers * segments * plan.segment_bytes, disk / 4) << disk << " " << workers;
      ASSERT_GE(plan.segments_kept, 1U);
    }
  }
}

TEST(DiskBudget, LargeDisk_LimitsNeitherWorkersNorSegments) {
  const uint64_t disk = uint64_t{256} << 30;
  EXPECT_EQ(workers_max_for_disk(disk), 64U);
  const DiskBudget plan = disk_budget_for(disk, 64);
  EXPECT_EQ(plan.segment_bytes, limits::kLogSegmentBytes);
  EXPECT_EQ(plan.segments_kept, 3U);
  EXPECT_EQ(plan.spares_max, 2U);
}

}  // namespace
}  // namespace multiraft::server
