#include "cluster/members/birth_wait.h"

#include <gtest/gtest.h>

namespace multiraft::cluster {
namespace {

TEST(BirthWait, ParentThatCatchesUp_IsAwaitedUntilItStandsStill) {
  BirthWait wait;
  for (const uint64_t applied : {100U, 5'000U, 9'000U}) {
    ASSERT_EQ(wait.step(), BirthWait::Step::kLookAtParent);
    wait.began_to_look();
    EXPECT_TRUE(wait.saw_parent(GroupId(5), LogIndex(applied), /*owns_key=*/true));
  }
  EXPECT_FALSE(wait.saw_parent(GroupId(5), LogIndex(9'000), /*owns_key=*/true));
  EXPECT_EQ(wait.step(), BirthWait::Step::kCreate);
}

TEST(BirthWait, ParentThatHasPassedTheSplitByASnapshot_IsNotAwaited) {
  BirthWait wait;
  EXPECT_FALSE(wait.saw_parent(GroupId(5), LogIndex(9'000), /*owns_key=*/false));
  EXPECT_EQ(wait.step(), BirthWait::Step::kCreate);
}

TEST(BirthWait, ChildOfAnEarlierSplit_IsAwaitedAlthoughItsIndexIsLower) {
  BirthWait wait;
  EXPECT_TRUE(wait.saw_parent(GroupId(5), LogIndex(9'000), /*owns_key=*/true));
  EXPECT_TRUE(wait.saw_parent(GroupId(6), LogIndex(20), /*owns_key=*/true));
}

}  // namespace
}  // namespace multiraft::cluster
