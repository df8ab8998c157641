#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/cluster_version.h"
#include "base/range_groups.h"
#include "registry/successors.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using namespace testing;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr GroupId kGroup{7};

std::vector<NodeId> nodes(const std::vector<uint64_t>& ids) { return {ids.begin(), ids.end()}; }

/// Five nodes, and group 7 on the first three.
class RegistrySuccessors : public ::testing::Test {
 protected:
  explicit RegistrySuccessors(uint32_t version = kNewestClusterVersion) {
    apply_(bootstrap(1, 1, {1, version}));
    for (uint64_t node = 2; node <= 5; ++node) apply_(join(node));
    apply_(create(7, {1, 2, 3}));
    apply_.settle_all();
  }
  OperationId set(const std::vector<uint64_t>& voters, GroupId group = kGroup) {
    ChangeMembers change{group, true, true, {}};
    for (const uint64_t node : voters) change.members.push_back({NodeId(node)});
    return apply_(change).operation;
  }
  OperationId give(uint64_t node, Place place) {
    return apply_(ChangeMembers{kGroup, false, true, {{NodeId(node), place}}}).operation;
  }
  OperationId remove_node(uint64_t node, const std::vector<uint64_t>& alive) {
    return apply_(RemoveNode{NodeId(node), nodes(alive)}).operation;
  }
  bool abandon(uint64_t node, const std::vector<uint64_t>& alive) {
    return apply_(AbandonSuccessors{nodes({node}), {}, nodes(alive)}).changed;
  }
  /// The report about the oldest replicas on these nodes.
  VoteMoved moved(uint64_t from, uint64_t to, GroupId group = kGroup) {
    const auto on = [&](uint64_t node) {
      const auto is_there = [&](const MemberRecord& m) { return m.replica.node() == NodeId(node); };
      return std::ranges::find_if(apply_.group(group.value).members, is_there)->replica;
    };
    return {group, on(from), on(to)};
  }
  const OperationRecord& operation(OperationId id) { return *apply_.view().operations().find(id); }

  Applied apply_;
};

TEST_F(RegistrySuccessors, Commands_HaveTheirGoldenBytes) {
  using namespace std::string_view_literals;
  const VoteMoved move{kGroup, ReplicaId::make(NodeId(3), 8), ReplicaId::make(NodeId(4), 9), true};
  const AbandonSuccessors absence{nodes({4}), {}, nodes({5})};
  EXPECT_EQ(encode_command(move).view(),
            "\x01\x3a"
            "\7\0\0\0\0\0\0\0"
            "\x08\0\0\0\3\0\0\0"
            "\x09\0\0\0\4\0\0\0"
            "\1"sv);
  EXPECT_EQ(encode_command(absence).view(),
            "\x01\x3b"
            "\1\0\0\0\4\0\0\0\0\0\0\0"
            "\0\0\0\0"
            "\1\0\0\0\5\0\0\0\0\0\0\0"sv);
  for (const RegistryCommand& command : {RegistryCommand(move), RegistryCommand(absence)}) {
    EXPECT_TRUE(*decode_command(encode_command(command)) == command);
  }
}

// -- Votes that have moved.

TEST_F(RegistrySuccessors, VoteMoved_EndsTheOperationInOneCommand) {
  const OperationId change = set({1, 2, 4});
  EXPECT_THAT(waiting_voters(apply_.view(), apply_.group(7)), ElementsAre(NodeId(3)));
  const VoteMoved report = moved(3, 4);
  ASSERT_TRUE(apply_(report).changed);
  EXPECT_EQ(operation(change).state, OperationState::kDone);
  EXPECT_TRUE(is_at_rest(apply_.group(7)));
  EXPECT_EQ(apply_(report).code, RegistryCode::kStaleDecision);
}

TEST_F(RegistrySuccessors, CancellationBeforeOrBetweenTheReports_LeavesThreeVoters) {
  apply_(EnableRanges{nodes({1, 2, 3})});
  const Applied start{Registry(apply_.view()), apply_.index};
  for (const GroupId group : {kGroup, kFirstRangeGroup}) {
    for (const bool is_between : {false, true}) {
      apply_ = {Registry(start.view()), start.index};
      const OperationId change = set({1, 4, 5}, group);
      if (!is_between) apply_(CancelOperation{change});
      ASSERT_TRUE(apply_(moved(2, 4, group)).changed);
      if (is_between) apply_(CancelOperation{change});
      ASSERT_TRUE(apply_(moved(3, 5, group)).changed);
      EXPECT_THAT(apply_.voters(group.value), ElementsAre(1, 4, 5));
      EXPECT_TRUE(is_at_rest(apply_.group(group.value)));
    }
  }
}

TEST_F(RegistrySuccessors, ChangeCancelledTooLateAndRequestedAgain_KeepsTheReplicaThatVotes) {
  apply_(CancelOperation{set({1, 2, 4})});
  const OperationId again = set({1, 2, 4});
  const VoteMoved report{kGroup, apply_.replica(7, 4), moved(3, 4).to};
  EXPECT_EQ(apply_(moved(3, 4)).code, RegistryCode::kStaleDecision);
  ASSERT_TRUE(apply_(report).changed);
  apply_.confirm_all();
  EXPECT_EQ(apply_.replica(7, 4), report.to);
  EXPECT_EQ(operation(again).state, OperationState::kDone);
}

TEST_F(RegistrySuccessors, SwapOfRoles_IsConfirmedTogether_UnlessItWasCancelled) {
  give(4, Place::kLearner);
  apply_.settle_all();
  const ChangeMembers swap{kGroup, false, true, {{NodeId(3), Place::kLearner}, {NodeId(4)}}};
  VoteMoved report = moved(3, 4);
  report.is_demotion = true;
  apply_(CancelOperation{apply_(swap).operation});
  EXPECT_EQ(apply_(report).code, RegistryCode::kStaleDecision);
  const OperationId change = apply_(swap).operation;
  ASSERT_TRUE(apply_(report).changed);
  EXPECT_EQ(operation(change).state, OperationState::kDone);
}

TEST_F(RegistrySuccessors, CancelledAddition_DoesNotReturnWithALateReport) {
  const OperationId addition = give(4, Place::kVoter);
  const ReplicaId added = apply_.replica(7, 4);
  apply_(CancelOperation{addition});
  apply_(MemberConfirmed{kGroup, added, true});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 3));
}

// -- Removals while no other node is available.

TEST_F(RegistrySuccessors, LiveNodeIsRemoved_WaitsForASilentNode_ButPrefersALiveOne) {
  const OperationId removal = remove_node(3, {1, 2, 3});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 4));
  EXPECT_THAT(waiting_voters(apply_.view(), apply_.group(7)), ElementsAre(NodeId(3)));
  apply_(CancelOperation{removal});
  apply_.settle_all();
  remove_node(3, {1, 2, 3, 5});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 5));
}

TEST_F(RegistrySuccessors, LiveNodeIsRemoved_TakesADrainedNodeLast) {
  apply_(DrainNode{NodeId(4)});
  remove_node(3, {1, 2, 3, 4});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 5));
  remove_node(2, {1, 2, 3, 4});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 4, 5));
}

TEST_F(RegistrySuccessors, RemovalIsRepeatedAtOnce_WaitsForTheCancelledSuccessorAgain) {
  remove_node(5, {});
  apply_(CancelOperation{remove_node(3, {1, 2, 3, 4})});
  remove_node(3, {1, 2, 3, 4});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 4));
}

TEST_F(RegistrySuccessors, DeadNodeIsRemoved_WaitsForNoSilentNode) {
  remove_node(3, {1, 2});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2));
}

TEST_F(RegistrySuccessors, DeadSuccessorIsRemoved_OnlyTheLiveVoterWaitsForTheNextSilentNode) {
  const OperationId first = remove_node(3, {1, 2, 3});
  const OperationId second = remove_node(4, {1, 2, 3});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 5));
  EXPECT_EQ(operation(second).target(kGroup, NodeId(5)), nullptr);
  ASSERT_TRUE(apply_(AbandonSuccessors{nodes({4, 5}), {}, nodes({1, 2, 3})}).changed);
  EXPECT_EQ(operation(first).state, OperationState::kFailed);
  apply_.confirm_all();
  EXPECT_EQ(operation(second).state, OperationState::kDone);
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 3));
}

TEST_F(RegistrySuccessors, SuccessorOfADeadNodeIsRemoved_NobodyWaitsForASilentNode) {
  remove_node(3, {1, 2, 4});
  remove_node(4, {1, 2, 4});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2));
}

// -- Successors that stay away.

TEST_F(RegistrySuccessors, AbsentSuccessorOfARemovedNode_IsReplaced) {
  const OperationId removal = remove_node(3, {4});
  ASSERT_TRUE(abandon(4, {1, 2, 3, 5}));
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 5));
  EXPECT_FALSE(abandon(4, {1, 2, 3, 5}));
  apply_.confirm_all();
  EXPECT_TRUE(operation(removal).is_running());
  apply_.settle_all();
  EXPECT_EQ(operation(removal).state, OperationState::kDone);
  EXPECT_NE(apply_.view().node(NodeId(4)), nullptr);
}

TEST_F(RegistrySuccessors, AbsentSuccessorOfARemovedNode_AndNoOtherOne_TheNodeStays) {
  const OperationId removal = remove_node(3, {4});
  ASSERT_TRUE(abandon(4, {1, 2, 3}));
  EXPECT_EQ(operation(removal).state, OperationState::kFailed);
  EXPECT_THAT(operation(removal).detail, AllOf(HasSubstr("group 7"), HasSubstr("Start node 4")));
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 3));
  EXPECT_EQ(apply_.view().node(NodeId(3))->state, NodeState::kMember);
}

TEST_F(RegistrySuccessors, NamedSuccessorWithAFullDisk_IsNotReplaced) {
  const OperationId change = set({1, 2, 4});
  ASSERT_TRUE(apply_(AbandonSuccessors{{}, nodes({4}), nodes({1, 2, 3, 5})}).changed);
  EXPECT_THAT(operation(change).detail, HasSubstr("Repair node 4"));
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 3));
}

TEST_F(RegistrySuccessors, ChangeAndRemovalWaitForTheSameNode_BothAreRolledBack) {
  const OperationId change = set({1, 2, 4});
  const OperationId removal = remove_node(3, {5});
  ASSERT_TRUE(abandon(4, {1, 2, 3, 5}));
  EXPECT_EQ(operation(change).state, OperationState::kFailed);
  EXPECT_EQ(operation(removal).state, OperationState::kFailed);
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 3));
}

TEST_F(RegistrySuccessors, AdditionThatNoVoterWaitsFor_Continues) {
  const OperationId addition = give(4, Place::kVoter);
  EXPECT_FALSE(abandon(4, {1, 2, 3, 5}));
  const OperationId removal = give(3, Place::kNone);
  ASSERT_TRUE(abandon(4, {1, 2, 3, 5}));
  EXPECT_EQ(operation(removal).state, OperationState::kFailed);
  EXPECT_TRUE(operation(addition).is_running());
}

TEST_F(RegistrySuccessors, AbsentJoinerOfGroupOne_FailsARemoval_UnlessAnotherOneIsComing) {
  apply_(join(6));
  const OperationId removal = remove_node(5, {1, 2, 3, 4});
  ASSERT_TRUE(abandon(6, {1, 2, 3, 4, 5}));
  EXPECT_THAT(operation(removal).detail, HasSubstr("group 1"));
  apply_(join(7));
  remove_node(5, {1, 2, 3, 4, 7});
  EXPECT_FALSE(abandon(6, {1, 2, 3, 4, 5, 7}));
}

TEST_F(RegistrySuccessors, SuccessorIsRemovedFromTheCluster_ItsPredecessorStays) {
  const OperationId change = set({1, 2, 4});
  remove_node(4, {1, 2, 3});
  EXPECT_EQ(operation(change).state, OperationState::kFailed);
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 3));
}

TEST_F(RegistrySuccessors, RemovalOfASuccessorIsRefused_TheChangeContinues) {
  apply_(create(8, {4}));
  const OperationId change = set({1, 2, 4});
  EXPECT_EQ(apply_(RemoveNode{NodeId(4), {}}).code, RegistryCode::kConflict);
  EXPECT_TRUE(operation(change).is_running());
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2, 4));
}

TEST_F(RegistrySuccessors, LostDisk_MakesNoVoterWait) {
  apply_(join(3, 1, 2, uuid_of(3)));
  EXPECT_THAT(waiting_voters(apply_.view(), apply_.group(7)), IsEmpty());
  EXPECT_FALSE(abandon(3, {1, 2, 4, 5}));
}

class RegistrySuccessorsAtVersion5 : public RegistrySuccessors {
 protected:
  RegistrySuccessorsAtVersion5() : RegistrySuccessors(5) {}
};

TEST_F(RegistrySuccessorsAtVersion5, LiveNodeIsRemoved_WaitsForNoSilentNode) {
  remove_node(3, {1, 2, 3});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2));
}

TEST_F(RegistrySuccessorsAtVersion5, Changes_ContinueAsOnOlderReplicas) {
  set({1, 2, 4});
  EXPECT_EQ(apply_(moved(3, 4)).code, RegistryCode::kConflict);
  EXPECT_FALSE(abandon(4, {5}));
  remove_node(4, {1, 2, 3});
  EXPECT_THAT(apply_.voters(7), ElementsAre(1, 2));
}

}  // namespace
}  // namespace multiraft::registry
