#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "registry/registry.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using namespace testing;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr VersionRange kVersions{1, 2};

/// Nodes 1 to `nodes`, all voters of group 1.
Applied cluster_of(uint64_t nodes) {
  Applied apply;
  apply(bootstrap(1, 1, kVersions));
  for (uint64_t node = 2; node <= nodes; ++node) apply(join(node, 1, 1, {}, kVersions));
  apply.settle_all();
  return apply;
}

std::vector<MemberPlace> places(std::vector<uint64_t> nodes, Place place) {
  std::vector<MemberPlace> members;
  for (const uint64_t node : nodes) members.push_back({NodeId(node), place});
  return members;
}

ChangeMembers give(uint64_t group, uint64_t node, Place place) {
  return {GroupId(group), false, true, places({node}, place), 5};
}
ChangeMembers set(uint64_t group, std::vector<uint64_t> voters) {
  return {GroupId(group), true, true, places(std::move(voters), Place::kVoter), 5};
}

const OperationRecord& operation(const Applied& apply, const RegistryOutcome& outcome) {
  return *apply.view().operations().find(outcome.operation);
}

TEST(RegistryOperations, BeforeClusterVersion2_AreRefused) {
  Applied apply;
  apply(bootstrap(1, 1, {1, 1}));
  EXPECT_EQ(apply(DeleteGroup{GroupId(1), 1}).code, RegistryCode::kConflict);
  EXPECT_NE(apply.view().group(GroupId(1)), nullptr);
}

// -- Groups.

TEST(Registry_CreateGroups, EachIsJudgedByItself) {
  Applied apply = cluster_of(3);
  const RegistryOutcome outcome =
      apply(CreateGroups{{{GroupId(7), places({3, 1}, Place::kVoter)},
                          {GroupId(1), places({1, 2}, Place::kVoter)},
                          {GroupId(1), places({1, 2, 3}, Place::kVoter)},
                          {GroupId(8), places({9}, Place::kVoter)},
                          {GroupId(9), places({1}, Place::kLearner)}}});
  ASSERT_EQ(outcome.code, RegistryCode::kOk);
  ASSERT_EQ(outcome.groups.size(), 5u);
  EXPECT_TRUE(outcome.groups[0].created);
  EXPECT_EQ(outcome.groups[1].code, RegistryCode::kConflict);
  EXPECT_EQ(outcome.groups[2].code, RegistryCode::kOk);
  EXPECT_FALSE(outcome.groups[2].created);
  EXPECT_EQ(outcome.groups[3].code, RegistryCode::kInvalid);
  EXPECT_EQ(outcome.groups[4].code, RegistryCode::kInvalid);
  EXPECT_THAT(apply.voters(7), ElementsAre(1, 3));
}

TEST(Registry_CreateGroups, WithLearners_TheyAreNoFounders) {
  Applied apply = cluster_of(3);
  const NewGroup group{
      GroupId(7),
      {{NodeId(1), Place::kVoter}, {NodeId(2), Place::kLearner}, {NodeId(3), Place::kVoter}}};
  ASSERT_TRUE(apply(CreateGroups{{group}}).groups.front().created);
  EXPECT_THAT(apply.group(7).founders, ElementsAre(apply.replica(7, 1), apply.replica(7, 3)));
  EXPECT_FALSE(apply.group(7).member_on(NodeId(2))->voter);
  EXPECT_FALSE(apply.group(7).member_on(NodeId(2))->confirmed);
  EXPECT_EQ(apply(CreateGroups{{group}}).groups.front().code, RegistryCode::kOk);
}

TEST(Registry_CreateGroups, WithoutANumber_GetsAFreeOne) {
  Applied apply = cluster_of(1);
  const NewGroup any{GroupId(), places({1}, Place::kVoter)};
  EXPECT_EQ(apply(CreateGroups{{any}}).groups.front().group, GroupId(2));
  apply(create(3, {1}));
  EXPECT_EQ(apply(CreateGroups{{any}}).groups.front().group, GroupId(4));
}

TEST(Registry_DeleteGroup, NumberIsFreeOnceAllNodesHaveConfirmed) {
  Applied apply = cluster_of(3);
  apply(create(7, {1, 2, 3}));
  const ReplicaId one = apply.replica(7, 1);
  const ReplicaId two = apply.replica(7, 2);
  const ReplicaId three = apply.replica(7, 3);
  const RegistryOutcome outcome = apply(DeleteGroup{GroupId(7), 5});
  ASSERT_EQ(outcome.code, RegistryCode::kOk) << outcome.text;
  EXPECT_EQ(apply.view().group(GroupId(7)), nullptr);
  EXPECT_TRUE(apply.view().is_removed(GroupId(7), one));
  EXPECT_EQ(operation(apply, outcome).steps_total, 3u);
  EXPECT_EQ(apply(DeleteGroup{GroupId(7), 6}).operation, outcome.operation);  // The same again.
  EXPECT_EQ(apply(CancelOperation{outcome.operation}).code, RegistryCode::kConflict);

  apply(ReplicasDestroyed{{{GroupId(7), three}, {GroupId(7), one}}});
  EXPECT_EQ(operation(apply, outcome).steps_left, 1u);
  EXPECT_THAT(apply(create(7, {1})).text, HasSubstr("still on node 2."));
  apply(ReplicasDestroyed{{{GroupId(7), two}}});
  EXPECT_EQ(operation(apply, outcome).state, OperationState::kDone);
  EXPECT_EQ(apply(DeleteGroup{GroupId(7), 6}).code, RegistryCode::kNotFound);
  ASSERT_EQ(apply(create(7, {1, 2})).code, RegistryCode::kOk);
  EXPECT_GT(apply.replica(7, 1).serial(), three.serial());
  // No node leaves the cluster because its last group was deleted.
  EXPECT_EQ(apply.view().nodes().size(), 3u);
}

TEST(Registry_DeleteGroup, NodeThatIsRemoved_NeedNotConfirm) {
  Applied apply = cluster_of(2);
  apply(create(7, {2}));
  apply(remove(1, 2));
  const RegistryOutcome outcome = apply(DeleteGroup{GroupId(7), 5});
  EXPECT_TRUE(operation(apply, outcome).is_running());
  apply.confirm_all();
  EXPECT_EQ(apply.view().node(NodeId(2)), nullptr);
  EXPECT_EQ(operation(apply, outcome).state, OperationState::kDone);
}

TEST(Registry_DeleteGroup, ReplicasOfAWipedDisk_NeedNotConfirm) {
  Applied apply = cluster_of(3);
  apply(create(7, {2, 3}));
  apply(create(8, {2, 3}));
  const RegistryOutcome before = apply(DeleteGroup{GroupId(7), 5});
  ASSERT_EQ(apply(join(2, 1, 2, uuid_of(2, 1), kVersions)).code, RegistryCode::kOk);
  EXPECT_EQ(operation(apply, before).steps_left, 1u);
  // The node has a lost replica and a new one of group 8.
  const RegistryOutcome after = apply(DeleteGroup{GroupId(8), 5});
  EXPECT_EQ(operation(apply, after).steps_total, 2u);
}

// -- Members.

TEST(Registry_ChangeMembers, Newcomer_IsThereOnceItIsConfirmed) {
  Applied apply = cluster_of(3);
  apply(create(7, {1}));
  const RegistryOutcome outcome = apply(give(7, 2, Place::kVoter));
  ASSERT_EQ(outcome.code, RegistryCode::kOk) << outcome.text;
  EXPECT_EQ(operation(apply, outcome).started_ms, 5u);
  // The same request refers to the same operation.
  EXPECT_EQ(apply(give(7, 2, Place::kVoter)).operation, outcome.operation);
  apply(MemberConfirmed{GroupId(7), apply.replica(7, 2), true});
  EXPECT_EQ(operation(apply, outcome).state, OperationState::kDone);
  EXPECT_EQ(apply(give(7, 2, Place::kVoter)).operation, OperationId());  // It is a voter already.
}

TEST(Registry_ChangeMembers, ContradictsAnOperation_IsRefusedWithItsNumber) {
  Applied apply = cluster_of(3);
  apply(create(7, {1}));
  const RegistryOutcome first = apply(give(7, 2, Place::kVoter));
  const RegistryOutcome second = apply(give(7, 2, Place::kNone));
  EXPECT_EQ(second.code, RegistryCode::kInProgress);
  EXPECT_EQ(second.operation, first.operation);
  EXPECT_EQ(apply(give(7, 3, Place::kVoter)).code, RegistryCode::kOk);  // For another node.
  EXPECT_EQ(apply(set(7, {1})).code, RegistryCode::kInProgress);
}

TEST(Registry_ChangeMembers, WholeSet_IsOneOperation) {
  Applied apply = cluster_of(5);
  apply(create(7, {1, 2, 3}));
  const RegistryOutcome outcome = apply(set(7, {3, 4, 5}));
  ASSERT_EQ(outcome.code, RegistryCode::kOk) << outcome.text;
  EXPECT_EQ(operation(apply, outcome).steps_total, 4u);
  EXPECT_TRUE(apply.view().operations().brings_voters_together(GroupId(7)));
  EXPECT_THAT(apply.voters(7), ElementsAre(3, 4, 5));
  EXPECT_EQ(apply(set(7, {5, 4, 3})).operation, outcome.operation);
  apply.settle_all();
  EXPECT_EQ(operation(apply, outcome).steps_left, 2u);
  apply.confirm_all();
  EXPECT_EQ(operation(apply, outcome).state, OperationState::kDone);
  EXPECT_THAT(apply.group(7).members.size(), 3u);
}

TEST(Registry_ChangeMembers, LastVoter_StaysUnlessTheWholeSetIsGiven) {
  Applied apply = cluster_of(2);
  apply(create(7, {1}));
  EXPECT_THAT(apply(give(7, 1, Place::kNone)).text, HasSubstr("last voter"));
  EXPECT_THAT(apply(give(7, 1, Place::kLearner)).text, HasSubstr("last voter"));
  apply(give(7, 2, Place::kVoter));
  // The new voter may never become one.
  EXPECT_THAT(apply(give(7, 1, Place::kNone)).text, HasSubstr("last voter"));
  EXPECT_EQ(apply(set(7, {2})).code, RegistryCode::kOk);
}

TEST(Registry_ChangeMembers, UnknownOnes_AreNotFound) {
  Applied apply = cluster_of(2);
  apply(create(7, {1}));
  EXPECT_EQ(apply(give(7, 9, Place::kVoter)).code, RegistryCode::kNotFound);
  EXPECT_EQ(apply(give(7, 2, Place::kNone)).code, RegistryCode::kNotFound);
  EXPECT_EQ(apply(give(9, 2, Place::kVoter)).code, RegistryCode::kNotFound);
  EXPECT_EQ(apply(give(0, 2, Place::kVoter)).code, RegistryCode::kConflict);
}

TEST(Registry_ChangeMembers, NodeWithoutAGroup_StaysOrLeavesAsAsked) {
  Applied apply = cluster_of(3);
  apply(give(1, 3, Place::kNone));
  apply.confirm_all();
  EXPECT_EQ(apply.view().node(NodeId(3))->state, NodeState::kMember);
  ChangeMembers remove = give(1, 2, Place::kNone);
  remove.node_stays = false;
  const RegistryOutcome outcome = apply(remove);
  EXPECT_EQ(operation(apply, outcome).steps_total, 2u);  // One for the group, one for group 0.
  apply(ReplicaRemoved{GroupId(1), apply.view().group(GroupId(1))->members[1].replica});
  EXPECT_TRUE(operation(apply, outcome).is_running());
  apply.confirm_all();
  EXPECT_EQ(apply.view().node(NodeId(2)), nullptr);
  EXPECT_EQ(operation(apply, outcome).state, OperationState::kDone);
}

TEST(Registry_Cancel, GivesBackWhatIsNotReached) {
  Applied apply = cluster_of(5);
  apply(create(7, {1, 2, 3}));
  const ReplicaId one = apply.replica(7, 1);
  const RegistryOutcome outcome = apply(set(7, {3, 4, 5}));
  apply(MemberConfirmed{GroupId(7), apply.replica(7, 4), true});
  ASSERT_EQ(apply(CancelOperation{outcome.operation}).code, RegistryCode::kOk);
  EXPECT_EQ(operation(apply, outcome).state, OperationState::kCancelled);
  EXPECT_THAT(apply.voters(7), ElementsAre(1, 2, 3, 4));
  EXPECT_EQ(apply.replica(7, 1), one);
  EXPECT_EQ(apply(CancelOperation{outcome.operation}).code, RegistryCode::kOk);
  EXPECT_EQ(apply(CancelOperation{OperationId(999)}).code, RegistryCode::kNotFound);
}

TEST(RegistryOperations, MemberGetsAnotherPlaceMeanwhile_TheOperationFails) {
  Applied apply = cluster_of(3);
  apply(create(7, {1}));
  const RegistryOutcome outcome = apply(give(7, 2, Place::kVoter));
  apply(remove(7, 2));  // Sent by an older program.
  EXPECT_EQ(operation(apply, outcome).state, OperationState::kFailed);
  EXPECT_THAT(operation(apply, outcome).detail, HasSubstr("node 2"));
}

TEST(RegistryOperations, EndedOnes_AreForgottenOldestFirst) {
  Applied apply = cluster_of(1);
  const RegistryOutcome first = apply(DrainNode{NodeId(1), true, 1});
  apply(DrainNode{NodeId(1), false, 1});
  for (size_t i = 0; i < OperationTable::kEndedMax; ++i) {
    apply(DrainNode{NodeId(1), true, 1});
    apply(DrainNode{NodeId(1), false, 1});
  }
  EXPECT_EQ(apply.view().operations().all().size(), OperationTable::kEndedMax);
  EXPECT_EQ(apply.view().operations().find(first.operation), nullptr);
}

TEST(RegistryOperations, RemovalThatEndsAfterThousandsOfMoves_KeepsItsResult) {
  for (const bool spares_nodes : {false, true}) {
    OperationTable table;
    OperationRecord removal{.id = OperationId(1), .kind = OperationKind::kRemoveNode};
    table.put(removal, spares_nodes);
    for (uint64_t id = 2; id < 2 * OperationTable::kEndedMax; ++id) {
      table.put({.id = OperationId(id), .state = OperationState::kDone}, spares_nodes);
    }
    removal.state = OperationState::kDone;
    table.put(removal, spares_nodes);
    EXPECT_EQ(table.all().size(), OperationTable::kEndedMax);
    EXPECT_EQ(table.find(removal.id) != nullptr, spares_nodes);
  }
}

// -- Nodes.

TEST(Registry_RemoveNode, ReplicasGoToTheNodesWithTheFewest) {
  Applied apply = cluster_of(5);
  apply(create(7, {1, 2, 3}));
  apply(create(8, {1, 2, 3}));
  apply(create(9, {1, 2, 3}));
  apply(create(10, {1, 4}));
  const RegistryOutcome outcome = apply(RemoveNode{NodeId(3), {NodeId(4), NodeId(5)}, 5});
  ASSERT_EQ(outcome.code, RegistryCode::kOk) << outcome.text;
  EXPECT_THAT(apply.voters(1), ElementsAre(1, 2, 4, 5));  // No node can replace it.
  EXPECT_THAT(apply.voters(7), ElementsAre(1, 2, 5));
  EXPECT_THAT(apply.voters(8), ElementsAre(1, 2, 4));
  EXPECT_THAT(apply.voters(9), ElementsAre(1, 2, 5));
  EXPECT_EQ(apply(RemoveNode{NodeId(3), {}, 6}).operation, outcome.operation);
  apply.settle_all();
  apply.confirm_all();
  EXPECT_EQ(apply.view().node(NodeId(3)), nullptr);
  EXPECT_EQ(operation(apply, outcome).state, OperationState::kDone);
}

TEST(Registry_RemoveNode, LastVoter_GoesOnlyWhereSomebodyTakesItsPlace) {
  Applied apply = cluster_of(2);
  apply(create(7, {2}));
  EXPECT_THAT(apply(RemoveNode{NodeId(2), {}, 5}).text, HasSubstr("last voter of group 7"));
  EXPECT_EQ(apply.view().node(NodeId(2))->state, NodeState::kMember);
  ASSERT_EQ(apply(RemoveNode{NodeId(2), {NodeId(1)}, 5}).code, RegistryCode::kOk);
  EXPECT_THAT(apply.voters(7), ElementsAre(1));
}

TEST(Registry_RemoveNode, Cancelled_TheNodeStays) {
  Applied apply = cluster_of(4);
  apply(create(7, {1, 2, 3}));
  const RegistryOutcome outcome = apply(RemoveNode{NodeId(3), {NodeId(4)}, 5});
  ASSERT_EQ(apply(CancelOperation{outcome.operation}).code, RegistryCode::kOk);
  EXPECT_THAT(apply.voters(7), ElementsAre(1, 2, 3));
  EXPECT_THAT(apply.voters(1), ElementsAre(1, 2, 3, 4));
  EXPECT_EQ(apply.view().node(NodeId(3))->state, NodeState::kMember);
  apply.confirm_all();
  EXPECT_NE(apply.view().node(NodeId(3)), nullptr);
}

TEST(Registry_RemoveNode, ItsSuccessorDies_AndIsRemovedAsWell) {
  Applied apply = cluster_of(5);
  apply(create(7, {1, 2, 3}));
  const RegistryOutcome first = apply(RemoveNode{NodeId(3), {NodeId(4)}, 5});
  // The others suffice for it to go, though node 4 never comes to vote.
  apply.confirm_all();
  ASSERT_EQ(apply.view().node(NodeId(3)), nullptr);
  ASSERT_TRUE(operation(apply, first).is_running());
  const RegistryOutcome second = apply(RemoveNode{NodeId(4), {NodeId(5)}, 6});
  ASSERT_EQ(second.code, RegistryCode::kOk) << second.text;
  EXPECT_EQ(operation(apply, first).state, OperationState::kDone);
  EXPECT_THAT(apply.voters(7), ElementsAre(1, 2, 5));
  apply.settle_all();
  apply.confirm_all();
  EXPECT_EQ(operation(apply, second).state, OperationState::kDone);
}

TEST(Registry_RemoveNode, CancelledAfterTheNodeHasGone_ItsSuccessorsNeedNotCome) {
  Applied apply = cluster_of(4);
  apply(create(7, {1, 2, 3}));
  const RegistryOutcome outcome = apply(RemoveNode{NodeId(3), {NodeId(4)}, 5});
  apply.confirm_all();
  ASSERT_EQ(apply(CancelOperation{outcome.operation}).code, RegistryCode::kOk);
  EXPECT_THAT(apply.voters(7), ElementsAre(1, 2));
  EXPECT_EQ(apply.view().node(NodeId(3)), nullptr);
}

TEST(Registry_RemoveNode, DeletionsThatWaitForIt_DoNotHoldItUp) {
  Applied apply = cluster_of(2);
  for (uint64_t group = 10; group < 10 + OperationTable::kChangesMax; ++group) {
    apply(create(group, {1, 2}));
    ASSERT_EQ(apply(DeleteGroup{GroupId(group), 5}).code, RegistryCode::kOk);
    const std::vector<RemainingReplica> remaining = apply.view().remaining();
    for (const RemainingReplica& replica : remaining) {
      // Node 2 is dead.
      if (replica.replica.node() == NodeId(1)) apply(ReplicasDestroyed{{replica}});
    }
  }
  ASSERT_EQ(apply.view().operations().running(), OperationTable::kChangesMax);
  EXPECT_EQ(apply(DrainNode{NodeId(1), true, 6}).code, RegistryCode::kOk);
  EXPECT_EQ(apply(RemoveNode{NodeId(2), {}, 6}).code, RegistryCode::kOk);
  apply.confirm_all();
  EXPECT_EQ(apply.view().operations().running(), 1u);  // The drain.
}

TEST(Registry_DrainNode, LastsUntilTheNodeSaysSo) {
  Applied apply = cluster_of(2);
  const RegistryOutcome outcome = apply(DrainNode{NodeId(2), true, 5});
  EXPECT_TRUE(apply.view().node(NodeId(2))->draining);
  EXPECT_EQ(apply(DrainNode{NodeId(2), true, 6}).operation, outcome.operation);
  apply(NodeDrained{NodeId(2)});
  EXPECT_EQ(operation(apply, outcome).state, OperationState::kDone);
  EXPECT_TRUE(apply.view().node(NodeId(2))->draining);
  EXPECT_EQ(apply(DrainNode{NodeId(2), true, 6}).operation, OperationId());
  apply(DrainNode{NodeId(2), false, 6});
  EXPECT_FALSE(apply.view().node(NodeId(2))->draining);
}

}  // namespace
}  // namespace multiraft::registry
