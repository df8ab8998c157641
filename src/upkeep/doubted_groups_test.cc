#include "upkeep/doubted_groups.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "registry/testing/commands.h"
#include "upkeep/verdict.h"

namespace multiraft::upkeep {
namespace {

/// Three nodes with the groups 1 and 2, whose cluster has just gained Feature::kComparisons.
class DoubtedGroupsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    apply_(registry::testing::bootstrap(1, 1, {1, 2}));
    for (uint64_t node = 2; node <= 3; ++node) apply_(registry::testing::join(node));
    apply_(registry::testing::create(2, {1, 2, 3}));
    apply_.settle_all();
    apply_(registry::UpdateNode{NodeId(1), registry::testing::uuid_of(1), "a:1", "a:2"});
    ASSERT_TRUE(apply_(registry::RaiseClusterVersion{3U}).changed);
  }
  std::vector<GroupId> due_at(int64_t seconds) {
    return doubted_.due(apply_.view(), env::MonotonicTime{seconds * env::kSecond});
  }
  void record(uint64_t group, registry::Agreement agreement) {
    registry::RecordComparison result = comparison_of(apply_.group(group));
    result.agreement = agreement;
    ASSERT_TRUE(apply_(result).changed);
  }

  registry::testing::Applied apply_;
  DoubtedGroups doubted_{NodeId(1), 3'600 * env::kSecond};
};

TEST_F(DoubtedGroupsTest, AfterTheUpgrade_EachGroupIsDueAtItsFirstMember_UntilItIsEqual) {
  EXPECT_THAT(DoubtedGroups(NodeId(2), env::kSecond).due(apply_.view(), {}), ::testing::IsEmpty());
  EXPECT_THAT(due_at(0), ::testing::ElementsAre(GroupId(1), GroupId(2)));
  record(1, registry::Agreement::kEqual);
  EXPECT_THAT(due_at(5), ::testing::ElementsAre(GroupId(2)));
}

TEST_F(DoubtedGroupsTest, LastingDoubt_PausesDouble_AndBeginWhenTheStateIsRead) {
  record(1, registry::Agreement::kEqual);
  EXPECT_EQ(due_at(0).size(), 1u);
  EXPECT_EQ(due_at(4).size(), 0u);
  EXPECT_EQ(due_at(5).size(), 1u);
  EXPECT_EQ(due_at(14).size(), 0u);
  doubted_.was_read(GroupId(2), env::MonotonicTime{100 * env::kSecond});
  EXPECT_EQ(due_at(109).size(), 0u);
  EXPECT_EQ(due_at(110).size(), 1u);
}

TEST_F(DoubtedGroupsTest, NewMembers_AreComparedAtOnce_ButNotWhileTheyChange) {
  record(2, registry::Agreement::kNoMajority);
  EXPECT_THAT(due_at(0), ::testing::ElementsAre(GroupId(2), GroupId(1)));
  apply_(registry::testing::remove(2, 3));
  EXPECT_THAT(due_at(1), ::testing::IsEmpty());
  apply_.confirm_all();
  EXPECT_THAT(due_at(2), ::testing::ElementsAre(GroupId(2)));
}

TEST(VerdictTest, DamagedStates_AgreeWithNobody) {
  raft::ConfState conf;
  for (uint64_t node = 1; node <= 3; ++node)
    conf.voters.push_back(ReplicaId::make(NodeId(node), 1));
  const Verdict one = judge({{NodeId(1), 7}, {NodeId(2), kDamagedState}, {NodeId(3), 7}}, conf);
  EXPECT_TRUE(one.majority);
  EXPECT_THAT(one.differ, ::testing::ElementsAre(NodeId(2)));
  const Verdict two =
      judge({{NodeId(1), 7}, {NodeId(2), kDamagedState}, {NodeId(3), kDamagedState}}, conf);
  EXPECT_FALSE(two.majority);
  EXPECT_EQ(two.differ.size(), 3u);
  conf.voters.resize(1);
  EXPECT_THAT(judge({{NodeId(1), kDamagedState}}, conf).differ, ::testing::ElementsAre(NodeId(1)));
}

}  // namespace
}  // namespace multiraft::upkeep
