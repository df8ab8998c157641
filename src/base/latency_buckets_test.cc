#include "base/latency_buckets.h"

#include <gtest/gtest.h>

namespace multiraft {
namespace {

TEST(LatencyBuckets, Duration_AtTheEndOfABucket_IsInIt) {
  LatencyBuckets buckets;
  for (const int64_t duration_ns : {-5, 100'000, 100'001}) buckets.record(duration_ns);
  EXPECT_EQ(buckets.count_through(0), 2U);
  EXPECT_EQ(buckets.count_through(1), 3U);
  EXPECT_EQ(buckets.sum_ns(), 200'001U);
}

TEST(LatencyBuckets, Merge_IntoACopy_AddsEveryBucket) {
  LatencyBuckets one;
  one.record(1);
  one.record(60'000'000'000);
  LatencyBuckets both = one;
  both.merge(one);
  EXPECT_EQ(both.count_through(LatencyBuckets::kBuckets - 2), 2U);
  EXPECT_EQ(both.count(), 4U);
  EXPECT_EQ(both.sum_ns(), 2 * one.sum_ns());
}

}  // namespace
}  // namespace multiraft
