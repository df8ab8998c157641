#include "base/range_size.h"

#include <gtest/gtest.h>

namespace multiraft {
namespace {

/// In the worst case, every range has just been halved.
size_t ranges_for(uint64_t data_bytes) {
  size_t ranges = 1;
  while (ranges * (range_bytes_max_for(kUsualRangeBytes, ranges) / 2) < data_bytes) ++ranges;
  return ranges;
}

TEST(RangeSize, HundredTerabytes_StayBelowHalfOfTheLimitOnGroups) {
  EXPECT_LT(ranges_for(100'000'000'000'000), limits::kGroupsMax / 2);
}

TEST(RangeSize, SmallKeyspacesAndChosenLimits_DoNotGrow) {
  EXPECT_EQ(range_bytes_max_for(kUsualRangeBytes, 0), kUsualRangeBytes);
  EXPECT_EQ(range_bytes_max_for(kUsualRangeBytes, kRangesBeforeGrowth), kUsualRangeBytes);
  EXPECT_EQ(range_bytes_max_for(limits::kMiB, 50'000), limits::kMiB);
  EXPECT_EQ(range_bytes_max_for(0, 50'000), 0u);
}

}  // namespace
}  // namespace multiraft
