#include "server/restored_copy.h"

#include <gtest/gtest.h>

#include "env/sim/sim_file_system.h"

namespace multiraft::server {
namespace {

class RestoredCopyTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kNow = 1'800'000'000;
  static constexpr uint64_t kWeek = uint64_t{7} * 86'400;

  RestoredCopyTest() { EXPECT_TRUE(fs_.create_directories("/state")); }
  Result<uint64_t> begin(uint64_t flag_s, uint64_t now_s = kNow, bool is_new = false) {
    return RestoredCopy::begin(fs_, "/state", flag_s, now_s, is_new);
  }

  env::SimFileSystem fs_;
};

TEST_F(RestoredCopyTest, Flag_ActsUntilItHasFinished_AndAgainWithAnotherTime) {
  EXPECT_EQ(*begin(0), 0U);
  EXPECT_EQ(*begin(kNow), kNow);
  EXPECT_EQ(*fs_.read_file("/state/restored_at"), "1800000000 unfinished\n");
  EXPECT_EQ(*begin(0), kNow);
  EXPECT_EQ(*begin(kNow, kNow + kWeek), kNow);
  ASSERT_TRUE(RestoredCopy::finish(fs_, "/state", kNow));
  EXPECT_EQ(*fs_.read_file("/state/restored_at"), "1800000000 finished\n");
  EXPECT_EQ(*begin(0), 0U);
  EXPECT_EQ(*begin(kNow, kNow + kWeek), 0U);
  EXPECT_EQ(*begin(kNow + kWeek, kNow + kWeek), kNow + kWeek);
}

TEST_F(RestoredCopyTest, TimeThatIsNotRecent_IsRefused_AndChangesNothing) {
  for (const uint64_t wrong : {uint64_t{1}, kNow - 900, kNow + 3'600, kNow * 1'000, UINT64_MAX}) {
    EXPECT_EQ(begin(wrong).status().code(), StatusCode::kInvalidArgument) << wrong;
  }
  EXPECT_EQ(*begin(0), 0U);
}

TEST_F(RestoredCopyTest, NewNode_IgnoresAFlagThatWasLeftInItsConfiguration) {
  EXPECT_EQ(*begin(kNow, kNow + kWeek, /*is_new=*/true), 0U);
  EXPECT_EQ(*begin(kNow, kNow + kWeek), 0U);
}

TEST_F(RestoredCopyTest, DamagedFile_StopsTheStart) {
  ASSERT_TRUE(fs_.write_file_atomically("/state/restored_at", "?"));
  EXPECT_EQ(begin(0).status().code(), StatusCode::kCorruption);
}

}  // namespace
}  // namespace multiraft::server
