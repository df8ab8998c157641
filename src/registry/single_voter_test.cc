#include "registry/single_voter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/range_groups.h"
#include "registry/codec.h"
#include "registry/rules.h"
#include "registry/targets.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

/// Two nodes, both started with default flags.
class SingleVoter : public ::testing::Test {
 protected:
  SingleVoter() {
    apply_(testing::bootstrap());
    run(testing::join(2));
  }
  void run(const RegistryCommand& command) {
    const RegistryOutcome outcome = apply_(command);
    EXPECT_TRUE(outcome.is_ok()) << outcome.text;
    const auto keeps_records = apply_.registry.share();
    apply_.settle_all();
    apply_.confirm_all();
  }
  static CreateGroups managed_group() {
    CreateGroups command{{{GroupId(9), {{NodeId(1), Place::kVoter}}, {}, 3}}};
    command.groups[0].is_managed = true;
    return command;
  }
  void add_learner(uint64_t group, uint64_t node = 2) {
    run(PlaceReplicas{
        GroupId(group), places_of(apply_.group(group)), {{NodeId(node), Place::kLearner}}});
  }

  testing::Applied apply_;
};

TEST_F(SingleVoter, SecondNode_IsALearnerOfGroupOne_UntilTheThirdJoins) {
  EXPECT_THAT(apply_.voters(1), ElementsAre(1));
  EXPECT_EQ(voting_node(apply_.view()), NodeId(1));
  run(testing::join(3));
  EXPECT_THAT(apply_.voters(1), ElementsAre(1, 2, 3));
  EXPECT_EQ(voting_node(apply_.view()), NodeId());
}

TEST_F(SingleVoter, ClusterOfVersion6_GivesTheSecondNodeAVote) {
  apply_ = {};
  apply_(testing::bootstrap(1, 1, {1, 6}));
  run(testing::join(2));
  EXPECT_THAT(apply_.voters(1), ElementsAre(1, 2));
}

TEST_F(SingleVoter, GroupOne_ThatAnOperatorHasCutToOneNode_GetsALearnerAgain) {
  run(testing::remove(1, 2));
  run(testing::join(3));
  EXPECT_THAT(apply_.voters(1), ElementsAre(1));
  EXPECT_TRUE(apply_.group(1).is_automatic);
}

TEST_F(SingleVoter, DiscardedNode_ThatIsRemovedAfterTheThirdHasJoined_LeavesOneVoter) {
  apply_(testing::join(3));
  run(RemoveNode{NodeId(2), {NodeId(1), NodeId(3)}});
  EXPECT_THAT(apply_.voters(1), ElementsAre(1));
  EXPECT_TRUE(apply_.group(1).member_on(NodeId(3)));
}

TEST_F(SingleVoter, NodeThatIsRemovedDuringItsPromotion_LeavesOneVoter) {
  constexpr uint64_t kGrowingRange = kFirstRangeGroup.value;
  run(managed_group());
  run(EnableRanges{{NodeId(1)}});
  run(testing::join(3));
  for (const uint64_t group : {uint64_t{9}, kGrowingRange}) {
    add_learner(group);
    add_learner(group, 3);
  }
  for (const uint64_t group : {uint64_t{9}, kGrowingRange}) {
    const PlaceReplicas promotion{
        GroupId(group), places_of(apply_.group(group)), {{NodeId(2)}, {NodeId(3)}}};
    ASSERT_TRUE(apply_(promotion).changed);
  }
  run(RemoveNode{NodeId(2), {NodeId(1), NodeId(3)}});
  EXPECT_THAT(apply_.voters(9), ElementsAre(1));
  EXPECT_THAT(apply_.voters(kGrowingRange), ElementsAre(1));
}

TEST_F(SingleVoter, FutureVoter_ThatIsLostInAnotherWay_LeavesOneVoter) {
  const RegistryCommand losses[] = {
      testing::remove(1, 2), MarkNodeLeaving{NodeId(2)}, GiveUpNodes{{NodeId(2)}, {NodeId(1)}},
      ChangeMembers{GroupId(1), false, true, {{NodeId(2), Place::kNone}}}};
  for (const RegistryCommand& loss : losses) {
    apply_ = {};
    apply_(testing::bootstrap());
    run(testing::join(2));
    apply_(testing::join(3));
    run(loss);
    EXPECT_THAT(apply_.voters(1), ElementsAre(1)) << loss.index();
  }
}

TEST_F(SingleVoter, GroupOne_WithALearnerThatAnOperatorHasNamed_GetsNoSecondVoter) {
  run(ChangeMembers{GroupId(1), true, true, {{NodeId(1)}, {NodeId(2), Place::kLearner}}});
  run(testing::join(3));
  EXPECT_EQ(place_of(apply_.group(1), NodeId(3)), Place::kLearner);
}

TEST_F(SingleVoter, FormerPair_GetsALearnerOnTheNextNode_UnlessItAskedForTwoVoters) {
  run(testing::create(8, {1, 2}));
  CreateGroups pair{{{GroupId(9), {{NodeId(1)}, {NodeId(2)}}}}};
  pair.groups[0].is_managed = true;
  run(pair);
  run(RemoveNode{NodeId(2), {NodeId(1)}});
  run(testing::join(3));
  EXPECT_TRUE(is_last_copy(apply_.view(), apply_.group(8)));
  EXPECT_EQ(target_voters(apply_.view(), apply_.group(9)), 2u);
}

TEST_F(SingleVoter, GroupOne_OfAClusterThatHasShrunk_LacksNoVoters) {
  run(testing::join(3));
  run(RemoveNode{NodeId(3), {}});
  EXPECT_EQ(expected_voters(apply_.view(), apply_.group(1)), 2u);
  run(RemoveNode{NodeId(2), {}});
  EXPECT_EQ(expected_voters(apply_.view(), apply_.group(1)), 1u);
  run(testing::join(4));
  EXPECT_EQ(expected_voters(apply_.view(), apply_.group(1)), 1u);
}

TEST_F(SingleVoter, RemovalOfItsNode_PromotesTheLearner_IfThatIsAlive) {
  run(managed_group());
  add_learner(9);
  EXPECT_THAT(apply_(RemoveNode{NodeId(1), {NodeId(1)}}).text, HasSubstr("start node 2"));
  EXPECT_TRUE(apply_(RemoveNode{NodeId(1), {NodeId(1), NodeId(2)}}).is_ok());
  EXPECT_THAT(apply_.voters(1), ElementsAre(2));
  EXPECT_THAT(apply_.voters(9), ElementsAre(2));
}

TEST_F(SingleVoter, ItsRemovalFromTheGroup_PromotesTheLearner) {
  EXPECT_TRUE(apply_(ChangeMembers{GroupId(1), false, true, {{NodeId(1), Place::kNone}}}).is_ok());
  EXPECT_THAT(apply_.voters(1), ElementsAre(2));
}

TEST_F(SingleVoter, LearnerThatAnOperatorRemoves_IsNotMissed) {
  run(managed_group());
  add_learner(9);
  run(ChangeMembers{GroupId(9), false, true, {{NodeId(2), Place::kNone}}});
  EXPECT_EQ(target_voters(apply_.view(), apply_.group(9)), 1u);
}

TEST_F(SingleVoter, ManagedGroup_IsHealthyWithALearner_UntilThereIsAThirdNode) {
  run(managed_group());
  EXPECT_EQ(expected_voters(apply_.view(), apply_.group(9)), 2u);
  add_learner(9);
  EXPECT_EQ(expected_voters(apply_.view(), apply_.group(9)), 1u);
  run(testing::join(3));
  EXPECT_EQ(expected_voters(apply_.view(), apply_.group(9)), 3u);
  run(ChangeMembers{GroupId(9), true, true, {{NodeId(1)}}});
  EXPECT_FALSE(apply_.group(9).is_managed);
}

TEST_F(SingleVoter, LastCopyOfANamedGroup_BecomesManagedWhenPlacementExtendsIt) {
  run(CreateGroups{{{GroupId(9), {{NodeId(1), Place::kVoter}}, {}, 3}}});
  EXPECT_FALSE(apply_.group(9).is_managed);
  add_learner(9);
  EXPECT_TRUE(apply_.group(9).is_managed);
}

TEST_F(SingleVoter, Bytes_AreGolden_AndSnapshotsAndBackupsHaveTheMark) {
  using namespace std::string_literals;
  const RegistryCommand command = managed_group();
  CreateGroups named = managed_group();
  named.groups[0].is_managed = false;
  const std::string plain(encode_command(named).view());
  EXPECT_EQ(encode_command(command).view(), plain + "\0\1"s);  // No format, and the mark.
  EXPECT_TRUE(*decode_command(encode_command(command).view()) == command);
  EXPECT_EQ(version_needed(command), 7U);
  run(command);
  using Purpose = RegistryWriter::Purpose;
  for (const Purpose purpose : {Purpose::kSnapshot, Purpose::kBackup}) {
    std::string bytes;
    RegistryWriter(apply_.registry.share(), purpose).next(SIZE_MAX, bytes);
    const Result<RegistryView> read = RegistryReader::read(bytes);
    ASSERT_TRUE(read) << read.status().message();
    EXPECT_EQ(*read->group(GroupId(9)), apply_.group(9));
  }
}

TEST_F(SingleVoter, RangesWithTheSameVoterAndLearner_CanBeMerged) {
  constexpr GroupId kLeftRange = kFirstRangeGroup;
  run(EnableRanges{{NodeId(1)}});
  add_learner(kLeftRange.value);
  apply_(ReserveSplit{kLeftRange,
                      1,
                      Term(1),
                      {apply_.replica(kLeftRange.value, 1)},
                      {apply_.replica(kLeftRange.value, 2)}});
  const GroupId right = apply_.group(kLeftRange.value).range->offspring;
  run(SplitDone{kLeftRange, right, "m", 2});
  ASSERT_TRUE(apply_(MergeRanges{kLeftRange}).is_ok());
  EXPECT_EQ(apply_.group(kLeftRange.value).range->merge->phase, MergeRecord::Phase::kDeciding);
}

}  // namespace
}  // namespace multiraft::registry
