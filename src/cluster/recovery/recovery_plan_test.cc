#include "cluster/recovery/recovery_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "base/range_groups.h"
#include "registry/testing/commands.h"

namespace multiraft::cluster {
namespace {

using registry::testing::Applied;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// Five nodes, and group 7 on the first `members` of them.
class RecoveryPlanTest : public ::testing::Test {
 protected:
  void make_group(uint64_t members) {
    apply_(registry::testing::bootstrap());
    for (uint64_t node = 2; node <= 5; ++node) apply_(registry::testing::join(node));
    std::vector<uint64_t> nodes;
    for (uint64_t node = 1; node <= members; ++node) nodes.push_back(node);
    apply_(registry::testing::create(7, nodes));
  }
  std::vector<ReplicaId> voters() const { return apply_.group(7).founders; }
  void report(uint64_t node, uint64_t term, uint64_t index) {
    reports_.push_back({GroupId(7),
                        apply_.replica(7, node),
                        voters(),
                        {},
                        {},
                        Term(term),
                        LogIndex(index),
                        0,
                        {},
                        {}});
  }
  /// Splits a range on nodes 1 to 3 at "m", and returns the upper half.
  GroupId make_two_ranges() {
    make_group(1);
    report(1, 2, 10);
    apply_(registry::EnableRanges{{NodeId(1), NodeId(2), NodeId(3)}});
    apply_.settle_all();
    const std::vector<ReplicaId> parent = apply_.group(kFirstRangeGroup.value).founders;
    apply_(registry::ReserveSplit{kFirstRangeGroup, 1, Term(1), parent, {}});
    const GroupId id = apply_.group(kFirstRangeGroup.value).range->offspring;
    apply_(registry::SplitDone{kFirstRangeGroup, id, "m", 2});
    return id;
  }
  /// The plan for group 7 alone.
  RecoveryPlan plan(std::vector<uint64_t> lost, std::vector<uint64_t> answered) {
    const auto ids = [](const std::vector<uint64_t>& numbers) {
      std::vector<NodeId> out;
      for (const uint64_t number : numbers) out.emplace_back(number);
      return out;
    };
    apply_(registry::DeleteGroup{GroupId(1)});
    return plan_recovery(apply_.view(), ids(lost), ids(answered), reports_);
  }

  Applied apply_;
  std::vector<ReplicaReport> reports_;
};

TEST_F(RecoveryPlanTest, MajorityIsLeft_NothingIsRecovered) {
  make_group(3);
  report(1, 2, 10);
  report(2, 2, 11);
  EXPECT_EQ(plan({3}, {1, 2, 4, 5}), RecoveryPlan());
}

TEST_F(RecoveryPlanTest, LosslessSurvivor_NeedsAStoppedVoterInEveryPossibleMajority) {
  make_group(4);
  registry::GroupRecord group = apply_.group(7);
  for (registry::MemberRecord& member : group.members) member.confirmed = true;
  report(1, 2, 10);
  EXPECT_FALSE(lossless_survivor(group, reports_));
  report(2, 2, 11);
  EXPECT_EQ(lossless_survivor(group, reports_), apply_.replica(7, 2));

  group.members.push_back({ReplicaId::make(NodeId(5), 99)});
  EXPECT_TRUE(lossless_survivor(group, reports_)) << "nobody can add the fifth member any more";
  group.members.back().leaving = true;
  EXPECT_FALSE(lossless_survivor(group, reports_)) << "its removal may be uncommitted";
  group.members.back().leaving = false;
  reports_.back().voters.push_back(group.members.back().replica);
  EXPECT_FALSE(lossless_survivor(group, reports_)) << "its promotion may be committed";

  group.members.pop_back();
  EXPECT_FALSE(lossless_survivor(group, reports_)) << "the registry lacks a voter";
  reports_.back().voters = voters();
  reports_.front().last_index = reports_.back().last_index;
  group.members.front().leaving = true;
  EXPECT_EQ(lossless_survivor(group, reports_), apply_.replica(7, 2)) << "node 1 is leaving";
  std::erase(reports_.back().voters, apply_.replica(7, 1));
  EXPECT_FALSE(lossless_survivor(group, reports_)) << "nodes 3 and 4 may be two of three";
}

TEST_F(RecoveryPlanTest, MajorityIsLost_TheNewestLogWins) {
  make_group(5);
  report(1, 2, 50);
  report(2, 3, 20);
  const RecoveryPlan found = plan({3, 4, 5}, {1, 2});
  ASSERT_EQ(found.groups.size(), 1u);
  EXPECT_EQ(found.groups[0].survivor, apply_.replica(7, 2)) << "a later term before a longer log";
  EXPECT_THAT(found.groups[0].lost, ElementsAre(NodeId(3), NodeId(4), NodeId(5)));
}

TEST_F(RecoveryPlanTest, ReplicaThatInstallsASnapshot_MakesTheChoiceProvisional) {
  make_group(5);
  report(1, 2, 900);
  report(2, 2, 100);
  EXPECT_FALSE(plan({3, 4, 5}, {1, 2}).groups.at(0).is_provisional);
  reports_.pop_back();
  report(2, 0, 1'000);
  EXPECT_TRUE(plan({3, 4, 5}, {1, 2}).groups.at(0).is_provisional);
}

TEST_F(RecoveryPlanTest, ParentThatHasTheKeysOfAnInstallingRange_WaitsToo) {
  const GroupId id = make_two_ranges();
  const std::vector<ReplicaId> parent = apply_.group(kFirstRangeGroup.value).founders;
  std::vector<ReplicaId> child;
  for (uint64_t node = 1; node <= 3; ++node) child.push_back(apply_.replica(id.value, node));
  reports_.push_back({id, child[0], child, {}, {}, Term(), LogIndex(50)});
  reports_.push_back({kFirstRangeGroup, parent[0], parent, {}, {}, Term(2), LogIndex(9), 1});
  const auto parent_waits = [&] {
    const RecoveryPlan found = plan_recovery(apply_.view(), {NodeId(2), NodeId(3)},
                                             {NodeId(1), NodeId(4), NodeId(5)}, reports_);
    const auto planned =
        std::ranges::find(found.groups, kFirstRangeGroup, &RecoveryPlan::Group::group);
    return found.groups.at(static_cast<size_t>(planned - found.groups.begin())).is_provisional;
  };
  EXPECT_TRUE(parent_waits());
  reports_.back().version = 2;
  reports_.back().end = "m";
  EXPECT_FALSE(parent_waits());
}

TEST_F(RecoveryPlanTest, KeysThatAnInstallationMayDrop_AreNotPromised) {
  make_two_ranges();
  const std::vector<ReplicaId> parent = apply_.group(kFirstRangeGroup.value).founders;
  reports_.push_back({kFirstRangeGroup, parent[0], parent, {}, {}, Term(2), LogIndex(9), 1});
  const auto heir = [&] { return plan({2, 3}, {1, 4, 5}).gaps.at(0).heir; };
  EXPECT_EQ(heir(), kFirstRangeGroup);
  reports_.back().last_term = Term();
  EXPECT_FALSE(heir());
}

TEST_F(RecoveryPlanTest, LosslessSurvivor_DoesNotCountAReplicaThatInstallsASnapshot) {
  make_group(4);
  registry::GroupRecord group = apply_.group(7);
  for (registry::MemberRecord& member : group.members) member.confirmed = true;
  report(1, 2, 10);
  report(2, 0, 50);
  EXPECT_FALSE(lossless_survivor(group, reports_));
}

TEST_F(RecoveryPlanTest, EqualLogs_InEitherOrder_GiveTheSameSurvivor) {
  make_group(5);
  report(1, 2, 10);
  report(2, 2, 10);
  const ReplicaId survivor = plan({3, 4, 5}, {1, 2}).groups.at(0).survivor;
  std::swap(reports_[0], reports_[1]);
  EXPECT_EQ(plan({3, 4, 5}, {1, 2}).groups.at(0).survivor, survivor);
}

TEST_F(RecoveryPlanTest, HalfOfTheVoters_IsNoMajority) {
  make_group(4);
  report(1, 2, 10);
  report(2, 2, 10);
  EXPECT_EQ(plan({3, 4}, {1, 2, 5}).groups.size(), 1u);
}

TEST_F(RecoveryPlanTest, JointConfiguration_NeedsBothHalves) {
  make_group(3);
  report(1, 2, 10);
  reports_[0].voters_outgoing = {apply_.replica(7, 2), apply_.replica(7, 3)};
  reports_[0].voters = {apply_.replica(7, 1)};
  EXPECT_EQ(plan({2, 3}, {1, 4, 5}).groups.size(), 1u);
}

TEST_F(RecoveryPlanTest, NodeThatIsSilentButNotLost_MayBringTheMajorityBack) {
  make_group(3);
  report(1, 2, 10);
  EXPECT_EQ(plan({3}, {1, 4, 5}), RecoveryPlan());
}

TEST_F(RecoveryPlanTest, NodeThatIsSilentButNotLost_IsWaitedFor) {
  make_group(5);
  report(1, 2, 10);
  const RecoveryPlan found = plan({3, 4, 5}, {1});
  EXPECT_THAT(found.silent, ElementsAre(NodeId(2)));
  EXPECT_THAT(found.groups, IsEmpty());
}

TEST_F(RecoveryPlanTest, NoCopyLeft_IsSaid) {
  make_group(3);
  const RecoveryPlan found = plan({1, 2, 3}, {4, 5});
  EXPECT_THAT(found.gone, ElementsAre(GroupId(7)));
}

TEST_F(RecoveryPlanTest, NoCopyLeft_IsSaidAlsoWhileANewMemberWaits) {
  make_group(1);
  apply_(registry::AddMember{GroupId(7), NodeId(2)});
  report(2, 0, 0);
  reports_[0].voters.clear();
  EXPECT_THAT(plan({1}, {2, 3, 4, 5}).gone, ElementsAre(GroupId(7)));
}

TEST_F(RecoveryPlanTest, ReplicaOnAReplacedDisk_IsLostWithoutBeingNamed) {
  make_group(2);
  report(1, 2, 10);
  apply_(registry::testing::join(2, 1, 2, registry::testing::uuid_of(2)));
  EXPECT_EQ(plan({}, {1, 2, 3, 4, 5}).groups.size(), 1u);
}

TEST_F(RecoveryPlanTest, ReplicaWithoutItsState_IsNoCopy) {
  make_group(3);
  report(1, 0, 0);
  reports_[0].voters.clear();
  report(2, 1, 2);
  EXPECT_EQ(plan({1, 3}, {2, 4, 5}).groups.at(0).survivor, apply_.replica(7, 2));
}

TEST_F(RecoveryPlanTest, VoterThatWasRemoved_CountsAsLostAlthoughItsNodeLives) {
  make_group(3);
  report(3, 2, 10);
  const ReplicaId removed = apply_.replica(7, 1);
  apply_(registry::RemoveMember{GroupId(7), NodeId(1)});
  apply_(registry::ReplicaRemoved{GroupId(7), removed});
  const RecoveryPlan found = plan({2}, {1, 3, 4, 5});
  ASSERT_EQ(found.groups.size(), 1u);
  EXPECT_THAT(found.groups[0].lost, ElementsAre(NodeId(2)));
}

TEST_F(RecoveryPlanTest, NewestLogHasAnOutdatedConfiguration_TheMajorityOfTheNewOneHolds) {
  make_group(3);
  report(3, 2, 10);
  const ReplicaId removed = apply_.replica(7, 1);
  apply_(registry::AddMember{GroupId(7), NodeId(4)});
  apply_(registry::RemoveMember{GroupId(7), NodeId(1)});
  apply_(registry::ReplicaRemoved{GroupId(7), removed});
  report(4, 2, 9);
  reports_[1].voters = {apply_.replica(7, 2), apply_.replica(7, 3), apply_.replica(7, 4)};
  EXPECT_EQ(plan({2}, {1, 3, 4, 5}), RecoveryPlan());
}

TEST_F(RecoveryPlanTest, RecoveryUnderWay_IsNotBegunAgain) {
  make_group(3);
  report(1, 2, 10);
  apply_(registry::RecoverGroups{{{GroupId(7), apply_.replica(7, 1)}}});
  EXPECT_EQ(plan({2, 3}, {1, 4, 5}), RecoveryPlan());
}

}  // namespace
}  // namespace multiraft::cluster
