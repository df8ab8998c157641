#include "registry/lost_disks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

class LostDisks : public ::testing::Test {
 protected:
  void SetUp() override {
    apply_(testing::bootstrap());
    for (uint64_t node = 2; node <= 6; ++node) apply_(testing::join(node));
    apply_(testing::create(7, {4, 5, 6}));
    apply_.settle_all();
  }

  static RegisterNode replacement(uint64_t node, uint64_t life = 2) {
    RegisterNode command = testing::join(node, 1, life, testing::uuid_of(node, life - 1));
    command.keeps_majorities = true;
    return command;
  }

  testing::Applied apply_;
};

TEST_F(LostDisks, SecondDiskOfAGroup_WaitsUntilTheFirstIsRebuilt) {
  ASSERT_TRUE(apply_(replacement(5)).is_ok());
  const RegistryOutcome waiting = apply_(replacement(6));
  EXPECT_EQ(waiting.code, RegistryCode::kStaleDecision);
  EXPECT_THAT(waiting.text, ::testing::HasSubstr("group 7 would keep 1 of its 3 voters"));
  EXPECT_EQ(apply_.view().node(NodeId(6))->uuid, testing::uuid_of(6));

  apply_.settle_all();  // The lost replica still counts towards the quorum of four.
  EXPECT_FALSE(apply_(replacement(6)).is_ok());
  apply_.confirm_all();
  EXPECT_TRUE(apply_(replacement(6)).is_ok());
}

TEST_F(LostDisks, DiskOfAnotherGroup_OrOneThatIsStillEmpty_IsReplacedMeanwhile) {
  ASSERT_TRUE(apply_(replacement(5)).is_ok());
  EXPECT_TRUE(apply_(replacement(2)).is_ok());
  EXPECT_TRUE(apply_(replacement(5, 3)).is_ok());
}

TEST_F(LostDisks, GroupWithOneOrTwoVoters_NeedsEachDisk) {
  apply_(testing::create(8, {2}));
  apply_(testing::create(9, {3, 4}));
  for (const uint64_t node : {2U, 3U, 4U}) EXPECT_FALSE(apply_(replacement(node)).is_ok()) << node;
}

TEST_F(LostDisks, CommandOfAnEarlierRelease_IsAppliedAsBefore) {
  ASSERT_TRUE(apply_(replacement(5)).is_ok());
  RegisterNode unguarded = replacement(6);
  unguarded.keeps_majorities = false;
  EXPECT_TRUE(apply_(unguarded).is_ok());

  EXPECT_EQ(version_needed(replacement(6)), 5U);
  const std::string bytes(encode_command(replacement(6)).view());
  EXPECT_EQ(bytes, std::string(encode_command(unguarded).view()) + '\x01');
  EXPECT_EQ(*decode_command(bytes), RegistryCommand(replacement(6)));
}

}  // namespace
}  // namespace multiraft::registry
