#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/cluster_version.h"
#include "base/range_groups.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using namespace testing;
using ::testing::ElementsAre;

constexpr uint64_t kRange = kFirstRangeGroup.value;

/// Four nodes, and a range on the first three.
class RegistryPlacement : public ::testing::Test {
 protected:
  explicit RegistryPlacement(uint32_t version = kNewestClusterVersion) {
    apply_(bootstrap(1, 1, {1, version}));
    for (uint64_t node = 2; node <= 4; ++node) apply_(join(node));
    apply_.settle_all();
    apply_(EnableRanges{{NodeId(1), NodeId(2), NodeId(3)}});
  }
  PlaceReplicas place(std::vector<MemberPlace> changes) {
    return {kFirstRangeGroup, places_of(apply_.group(kRange)), std::move(changes)};
  }
  OperationId move_from_3_to_4() {
    return apply_(place({{NodeId(3), Place::kNone}, {NodeId(4), Place::kVoter}})).operation;
  }
  /// The record then lists four voters, although the one on node 3 has left the configuration.
  /// Returns the report with which the leader corrects that.
  ReplicaRemoved cancel_a_move_too_late() {
    const OperationId move = move_from_3_to_4();
    const ReplicaId newcomer = apply_.replica(kRange, 4);
    apply_(CancelOperation{move});
    apply_(MemberConfirmed{kFirstRangeGroup, newcomer, true});
    return {kFirstRangeGroup, apply_.replica(kRange, 3)};
  }
  OperationId remove_node(uint64_t id) {
    return apply_(RemoveNode{NodeId(id), {NodeId(4)}}).operation;
  }
  OperationState state_of(OperationId id) { return apply_.view().operations().find(id)->state; }

  Applied apply_;
};

TEST_F(RegistryPlacement, Rules_AreCheckedAndLimited) {
  placement::Rule rule;
  EXPECT_EQ(apply_(PutRule{rule}).code, RegistryCode::kInvalid);
  for (size_t i = 0; i < placement::RuleSet::kRulesMax; ++i) {
    rule.id = std::to_string(i);
    ASSERT_TRUE(apply_(PutRule{rule}).changed);
  }
  rule.voters = 5;
  EXPECT_TRUE(apply_(PutRule{rule}).changed);
  rule.id = "more";
  EXPECT_EQ(apply_(PutRule{rule}).code, RegistryCode::kExhausted);
  EXPECT_EQ(apply_(DeleteRule{"more"}).code, RegistryCode::kNotFound);
  EXPECT_TRUE(apply_(DeleteRule{"7"}).changed);
  EXPECT_TRUE(apply_(PutRule{rule}).changed);
}

TEST_F(RegistryPlacement, TwoDecisionsOnTheSameState_SecondIsStale) {
  const PlaceReplicas late = place({{NodeId(2), Place::kNone}});
  EXPECT_TRUE(apply_(place({{NodeId(3), Place::kNone}})).changed);
  EXPECT_EQ(apply_(late).code, RegistryCode::kStaleDecision);
}

TEST_F(RegistryPlacement, ExplicitGroup_IsChangedOnTheSameCondition) {
  apply_(create(7, {1, 2, 3}));
  apply_.settle_all();
  PlaceReplicas move{GroupId(7),
                     places_of(apply_.group(7)),
                     {{NodeId(3), Place::kNone}, {NodeId(4), Place::kVoter}}};
  EXPECT_TRUE(apply_(move).changed);
  EXPECT_EQ(apply_(move).code, RegistryCode::kStaleDecision);
  move.group = kRegistryGroup;
  move.expected = places_of(apply_.group(0));
  EXPECT_EQ(apply_(move).code, RegistryCode::kConflict);
}

TEST_F(RegistryPlacement, RemovedNode_KeepsItsRangeUntilAMoveSucceeds) {
  const OperationId removal = remove_node(3);
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 3));
  apply_(CancelOperation{move_from_3_to_4()});
  apply_.confirm_all();
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 3));
  EXPECT_EQ(state_of(removal), OperationState::kRunning);
  move_from_3_to_4();
  apply_.settle_all();
  apply_.confirm_all();
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 4));
  EXPECT_EQ(state_of(removal), OperationState::kDone);
}

TEST_F(RegistryPlacement, LastSpareNodeIsRemovedToo_RangeShrinks) {
  remove_node(3);
  remove_node(4);
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2));
}

TEST_F(RegistryPlacement, SpareNodeHasOnlyASurplusLearner_RemovedNodeKeepsItsVote) {
  apply_(place({{NodeId(4), Place::kLearner}}));
  apply_.settle_all();
  remove_node(3);
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 3));
}

TEST_F(RegistryPlacement, NewVoterOfACancelledMove_ThatHasTakenOver_Stays) {
  const OperationId move = move_from_3_to_4();
  const ReplicaId newcomer = apply_.replica(kRange, 4);
  apply_(CancelOperation{move});
  apply_(MemberConfirmed{GroupId(kRange), newcomer, true});
  EXPECT_EQ(apply_.replica(kRange, 4), newcomer);
}

TEST_F(RegistryPlacement, SurplusVoterIsRemoved_ButAnotherIsGoneAlready_ItStays) {
  const ReplicaRemoved correction = cancel_a_move_too_late();
  const ReplicaId needed = apply_.replica(kRange, 2);
  apply_(join(5));
  apply_(place({{NodeId(5), Place::kLearner}}));  // Another change is running too.
  const OperationId removal = apply_(place({{NodeId(2), Place::kNone}})).operation;
  apply_(correction);
  EXPECT_EQ(state_of(removal), OperationState::kFailed);
  EXPECT_EQ(apply_.replica(kRange, 2), needed);
}

TEST_F(RegistryPlacement, SurplusVoterIsDemoted_ButAnotherIsGoneAlready_ItKeepsItsVote) {
  const ReplicaRemoved correction = cancel_a_move_too_late();
  apply_(place({{NodeId(2), Place::kLearner}}));
  apply_(correction);
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 3, 4));
}

TEST_F(RegistryPlacement, RemovalOfASurplusVoter_ArrivesAfterAnotherIsGone_WaitsForItsSuccessor) {
  const ReplicaRemoved correction = cancel_a_move_too_late();
  const PlaceReplicas removal = place({{NodeId(2), Place::kNone}});
  apply_(correction);
  EXPECT_EQ(apply_(removal).code, RegistryCode::kStaleDecision);
  apply_.settle_all();
  EXPECT_TRUE(apply_(removal).changed);
}

TEST_F(RegistryPlacement, SuccessorOfAVoterThatIsGone_CanBeGivenUp) {
  apply_(cancel_a_move_too_late());
  EXPECT_TRUE(apply_(place({{NodeId(3), Place::kNone}})).changed);
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 4));
}

class RegistryPlacementAtVersion4 : public RegistryPlacement {
 protected:
  RegistryPlacementAtVersion4() : RegistryPlacement(4) {}
};

TEST_F(RegistryPlacementAtVersion4, RemovalOfASurplusVoter_ContinuesAsOnOlderReplicas) {
  const ReplicaRemoved correction = cancel_a_move_too_late();
  apply_(place({{NodeId(2), Place::kNone}}));
  apply_(correction);
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 3, 4));
}

// Seeds 83159 and 94439 of multiraft_sim.
TEST_F(RegistryPlacement, MoveToTheTargetOfACancelledOne_WaitsUntilThatReplicaIsGone) {
  const OperationId move = move_from_3_to_4();
  const ReplicaId newcomer = apply_.replica(kRange, 4);
  apply_(CancelOperation{move});
  EXPECT_EQ(apply_(place({{NodeId(1), Place::kNone}, {NodeId(4), Place::kVoter}})).code,
            RegistryCode::kConflict);
  EXPECT_EQ(apply_(ChangeMembers{GroupId(kRange), false, true, {{NodeId(4), Place::kVoter}}}).code,
            RegistryCode::kConflict);
  EXPECT_EQ(apply_(AddMember{GroupId(kRange), NodeId(4), true}).code, RegistryCode::kConflict);
  apply_(ReplicaRemoved{GroupId(kRange), newcomer});
  EXPECT_EQ(state_of(move_from_3_to_4()), OperationState::kRunning);
}

TEST_F(RegistryPlacement, CancelledRemoval_OfTheTargetOfACancelledMove_AddsNoReplica) {
  const OperationId move = move_from_3_to_4();
  const OperationId removal = remove_node(4);
  apply_(CancelOperation{move});
  EXPECT_TRUE(apply_(CancelOperation{removal}).changed);
  EXPECT_EQ(apply_.group(kRange).member_on(NodeId(4)), nullptr);
}

// Seed 4137 of multiraft_sim.
TEST_F(RegistryPlacement, ReplicaThatWasCalledBackTooLate_DoesNotLetALeavingNodeOff) {
  const ReplicaId former = apply_.replica(kRange, 3);
  const OperationId move = move_from_3_to_4();
  apply_(MemberConfirmed{GroupId(kRange), apply_.replica(kRange, 4), true});
  remove_node(4);
  apply_(CancelOperation{move});
  apply_(ReplicaRemoved{GroupId(kRange), former});
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 3, 4));
  apply_(MemberConfirmed{GroupId(kRange), apply_.replica(kRange, 3), true});
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 3));
}

TEST_F(RegistryPlacement, CancelledRemoval_LeavesMovesAlone) {
  const OperationId removal = remove_node(3);
  const OperationId move = move_from_3_to_4();
  apply_(CancelOperation{removal});
  EXPECT_EQ(state_of(move), OperationState::kRunning);
}

TEST_F(RegistryPlacement, MoveAndLaterRemovalAreBothCancelled_TheNodeKeepsItsReplica) {
  const OperationId move = move_from_3_to_4();
  const OperationId removal = remove_node(3);
  apply_(CancelOperation{move});
  apply_(CancelOperation{removal});
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 3));
}

TEST_F(RegistryPlacement, OnlyVoterMovesToWhereACancelledReplicaStillIs_IsRefusedUntilThatIsGone) {
  apply_(place({{NodeId(1), Place::kNone}, {NodeId(2), Place::kNone}}));
  apply_.confirm_all();
  apply_(CancelOperation{move_from_3_to_4()});
  const std::vector<MemberPlace> again = {{NodeId(3), Place::kNone}, {NodeId(4), Place::kVoter}};
  EXPECT_EQ(apply_(place(again)).code, RegistryCode::kConflict);
  const ChangeMembers whole{kFirstRangeGroup, true, true, {{NodeId(4), Place::kVoter}}};
  EXPECT_EQ(apply_(whole).code, RegistryCode::kConflict);
  apply_.confirm_all();
  EXPECT_TRUE(apply_(place(again)).changed);
}

TEST_F(RegistryPlacement, ExplicitGroup_WhoseNewVotersWouldAllWait_IsNotHandedOver) {
  apply_(create(7, {3}));
  apply_.settle_all();
  const ChangeMembers to_four{GroupId(7), true, true, {{NodeId(4), Place::kVoter}}};
  apply_(CancelOperation{apply_(to_four).operation});
  EXPECT_EQ(apply_(to_four).code, RegistryCode::kConflict);
  apply_.confirm_all();
  EXPECT_TRUE(apply_(to_four).changed);
}

TEST_F(RegistryPlacement, OnlyVoterHasMoved_CancelIsRefused) {
  apply_(place({{NodeId(1), Place::kNone}, {NodeId(2), Place::kNone}}));
  apply_.confirm_all();
  const OperationId move = move_from_3_to_4();
  apply_.confirm_all();
  ASSERT_EQ(state_of(move), OperationState::kRunning);
  EXPECT_EQ(apply_(CancelOperation{move}).code, RegistryCode::kConflict);
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(4));
}

TEST_F(RegistryPlacement, LeavingVoter_StaysUntilTheLearnerVotes) {
  placement::Rule rule = placement::default_rule();
  rule.learners = 1;
  ASSERT_TRUE(apply_(PutRule{rule}).changed);
  const OperationId addition = apply_(place({{NodeId(4), Place::kLearner}})).operation;
  remove_node(3);
  apply_(MemberConfirmed{kFirstRangeGroup, apply_.replica(kRange, 4), false});
  EXPECT_EQ(state_of(addition), OperationState::kDone);
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 3, 4));
  apply_.settle_all();
  EXPECT_THAT(apply_.voters(kRange), ElementsAre(1, 2, 4));
}

TEST_F(RegistryPlacement, Nodes_JoinBeyondAFullOrDeletedGroupOne) {
  for (uint64_t node = 5; node <= 70; ++node) ASSERT_TRUE(apply_(join(node)).changed) << node;
  EXPECT_EQ(apply_.group(1).members.size(), 64U);
  EXPECT_EQ(apply_.group(0).members.size(), 70U);
  ASSERT_TRUE(apply_(DeleteGroup{GroupId(1)}).changed);
  EXPECT_TRUE(apply_(join(71)).changed);
  EXPECT_TRUE(apply_(join(70, 1, 2, uuid_of(70))).changed) << "with a new disk";
  EXPECT_EQ(apply_.view().group(GroupId(1)), nullptr);
  EXPECT_EQ(apply_(join(72, 9)).code, RegistryCode::kInvalid);
}

TEST(RegistryOfVersion2, MissingGroupOne_RefusesANode) {
  Applied apply;
  apply(bootstrap(1, 5, {1, 2}));
  EXPECT_EQ(apply(join(2)).code, RegistryCode::kInvalid);
}

}  // namespace
}  // namespace multiraft::registry
