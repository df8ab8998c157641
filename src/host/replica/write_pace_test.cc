#include "host/replica/write_pace.h"

#include <gtest/gtest.h>

namespace multiraft::host {
namespace {

/// True if 8 MiB look like more than 2.5 s, after rounds of this size and duration.
bool looks_overloaded(size_t round_bytes, int64_t round_ms) {
  WritePace pace;
  env::MonotonicTime now;
  pace.begin(now);
  for (int round = 0; round < 50; ++round) {
    now = now + round_ms * env::kMillisecond;
    pace.finished(round_bytes, now);
  }
  return pace.is_behind(8 * limits::kMiB, 2'500 * env::kMillisecond);
}

TEST(WritePace, LoneSmallWrites_SayNothingAgainstALargeOne) {
  EXPECT_FALSE(looks_overloaded(100, 20));
}

TEST(WritePace, SlowRounds_MakeTheSameQueueAnOverload) {
  EXPECT_TRUE(looks_overloaded(limits::kMiB, 500));
  EXPECT_FALSE(looks_overloaded(limits::kMiB, 200));
}

}  // namespace
}  // namespace multiraft::host
