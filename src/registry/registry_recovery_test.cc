// Groups that lost their majority for good, and a survivor that becomes a cluster of its own.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "base/range_groups.h"
#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

using ::testing::ElementsAre;
using namespace testing;  // NOLINT(google-build-using-namespace)

/// Three nodes; groups 1 and 2 on all of them.
class RegistryRecoveryTest : public ::testing::Test {
 protected:
  void SetUp() override {
    apply_(bootstrap());
    apply_(join(2));
    apply_(join(3));
    ASSERT_EQ(apply_(create(2, {1, 2, 3})).code, RegistryCode::kOk);
    apply_.settle_all();
  }
  RegistryOutcome recover(uint64_t group, ReplicaId survivor) {
    return apply_(RecoverGroups{{{GroupId(group), survivor}}});
  }
  /// Creates the first range and prepares its split. Returns the reserved group.
  GroupId reserve() {
    apply_(EnableRanges{{NodeId(1)}});
    apply_(ReserveSplit{kFirstRangeGroup, 1, Term(1), {on_node_1(kFirstRangeGroup)}, {}});
    return apply_.group(kFirstRangeGroup.value).range->offspring;
  }
  ReplicaId on_node_1(GroupId group) { return apply_.replica(group.value, 1); }
  std::string encoded() {
    std::string all;
    std::string piece;
    RegistryWriter writer(apply_.registry.share());
    for (writer.next(SIZE_MAX, piece); !piece.empty(); writer.next(SIZE_MAX, piece)) all += piece;
    return all;
  }

  Applied apply_;
};

TEST_F(RegistryRecoveryTest, Recovered_HasNewReplicas_AndOldOnesStayUntilItLeads) {
  const ReplicaId survivor = apply_.replica(2, 1);
  const ReplicaId lost = apply_.replica(2, 3);
  ASSERT_EQ(recover(2, survivor).code, RegistryCode::kOk);
  const ReplicaId successor = apply_.replica(2, 1);
  EXPECT_EQ(apply_.group(2).takeover, (Takeover{survivor, successor}));
  EXPECT_THAT(apply_.voters(2), ElementsAre(1, 2, 3));
  EXPECT_GT(apply_.replica(2, 3), lost);
  ASSERT_EQ(apply_.group(2).founders.size(), 1u);
  const ReplicaId founder = apply_.group(2).founders.front();
  EXPECT_FALSE(apply_.group(2).member(founder)) << "none of them may begin with nothing";
  EXPECT_GT(founder.serial(), lost.serial()) << "hints about its leaders must replace the old ones";
  EXPECT_FALSE(apply_.view().is_removed(GroupId(2), lost)) << "it may still be needed";
  apply_(MemberConfirmed{GroupId(2), successor, true});
  EXPECT_FALSE(apply_.group(2).takeover);
  EXPECT_TRUE(apply_.view().is_removed(GroupId(2), lost));
  EXPECT_TRUE(apply_.view().is_removed(GroupId(2), survivor));
}

TEST_F(RegistryRecoveryTest, NodeWhoseLastMemberIsDropped_ContinuesToLeave) {
  ASSERT_TRUE(apply_(RemoveNode{NodeId(3), {}, 0}).is_ok());
  RecoverGroups all;
  for (const GroupId group : apply_.view().groups_of(NodeId(3))) {
    all.survivors.push_back({group, apply_.replica(group.value, 1)});
  }
  ASSERT_TRUE(apply_.group(0).member_on(NodeId(3)));
  ASSERT_TRUE(apply_(all).is_ok());
  EXPECT_FALSE(apply_.group(0).member_on(NodeId(3)));
}

TEST_F(RegistryRecoveryTest, SurvivorDiesBeforeItLeads_AnotherOneTakesOver) {
  const ReplicaId second = apply_.replica(2, 2);
  ASSERT_EQ(recover(2, apply_.replica(2, 1)).code, RegistryCode::kOk);
  ASSERT_EQ(recover(2, second).code, RegistryCode::kOk);
  EXPECT_EQ(apply_.group(2).takeover, (Takeover{second, apply_.replica(2, 2)}));
}

TEST_F(RegistryRecoveryTest, RepeatedDuringItsTakeover_KeepsTheSuccessor) {
  const ReplicaId survivor = apply_.replica(2, 1);
  ASSERT_EQ(recover(2, survivor).code, RegistryCode::kOk);
  const ReplicaId successor = apply_.replica(2, 1);
  EXPECT_EQ(recover(2, survivor).code, RegistryCode::kOk);
  EXPECT_EQ(apply_.group(2).takeover, (Takeover{survivor, successor}));
  EXPECT_FALSE(apply_.view().is_superseded(GroupId(2), successor));
}

TEST_F(RegistryRecoveryTest, PlannedBeforeATakeover_DoesNotReplaceIt) {
  const RecoverGroups first{{{GroupId(1), apply_.replica(1, 1)}}, /*keeps_takeovers=*/true};
  const RecoverGroups second{{{GroupId(1), apply_.replica(1, 2)}}, /*keeps_takeovers=*/true};
  EXPECT_EQ(version_needed(first), 5u);
  EXPECT_EQ(*decode_command(encode_command(first)), RegistryCommand(first));
  ASSERT_EQ(apply_(first).code, RegistryCode::kOk);
  EXPECT_EQ(apply_(second).code, RegistryCode::kStaleDecision);
}

TEST_F(RegistryRecoveryTest, ReplicaThatIsNoMember_IsRefused) {
  EXPECT_EQ(recover(2, apply_.replica(1, 1)).code, RegistryCode::kStaleDecision);
  EXPECT_EQ(recover(0, apply_.replica(0, 1)).code, RegistryCode::kConflict);
  EXPECT_EQ(recover(9, apply_.replica(1, 1)).code, RegistryCode::kNotFound);
}

TEST_F(RegistryRecoveryTest, Snapshot_DuringARecovery_ComesBackEqual) {
  ASSERT_EQ(recover(2, apply_.replica(2, 1)).code, RegistryCode::kOk);
  const std::string bytes = encoded();
  const Result<RegistryView> read = RegistryReader::read(bytes);
  ASSERT_TRUE(read) << read.status().message();
  EXPECT_EQ(read->group(GroupId(2))->takeover, apply_.group(2).takeover);
  EXPECT_EQ(hash_of(std::make_shared<const RegistryView>(*read)), hash_of(apply_.registry.share()));
}

TEST_F(RegistryRecoveryTest, RangeThatIsBeingRecovered_TakesNoReportsOfSplits) {
  const GroupId range = kFirstRangeGroup;
  const SplitDone split{range, reserve(), "m", 2};
  const ReplicaId survivor = on_node_1(range);
  ASSERT_EQ(recover(range.value, survivor).code, RegistryCode::kOk);
  EXPECT_EQ(apply_(split).code, RegistryCode::kStaleDecision);
  EXPECT_EQ(apply_(DropReservation{range, Term(9)}).code, RegistryCode::kStaleDecision);
  EXPECT_EQ(apply_(ReserveSplit{range, 1, Term(9), {survivor}, {}}).code,
            RegistryCode::kStaleDecision);
  apply_(MemberConfirmed{range, on_node_1(range), true});
  EXPECT_EQ(apply_(ReserveSplit{range, 1, Term(9), {survivor}, {}}).code,
            RegistryCode::kStaleDecision)
      << "of the former group";
  EXPECT_EQ(apply_(split).code, RegistryCode::kOk);
}

TEST_F(RegistryRecoveryTest, LearnedSplit_EndsItsReservation) {
  const GroupId lower = kFirstRangeGroup;
  const GroupId upper = reserve();
  KnownGroup parent{lower, {on_node_1(lower)}, {}, 2, "", "m"};
  const KnownGroup child{upper, {on_node_1(upper)}, {}, 2, "m", ""};
  ASSERT_EQ(apply_(LearnGroups{{parent, child}}).code, RegistryCode::kOk);
  EXPECT_TRUE(RegistryReader::read(encoded()));
  apply_(DropReservation{lower, Term(9)});
  EXPECT_EQ(apply_.view().ranges().size(), 2u);
  parent.version = 1;
  EXPECT_EQ(apply_(LearnGroups{{parent}}).code, RegistryCode::kStaleDecision);
}

TEST_F(RegistryRecoveryTest, LearnedGroup_WithTwoReplicasOnANode_LosesTheOlderOne) {
  const ReplicaId lost = ReplicaId::make(NodeId(1), 1);
  const ReplicaId successor = ReplicaId::make(NodeId(1), 2);
  ASSERT_EQ(apply_(LearnGroups{{{GroupId(77), {lost}, {successor}}}}).code, RegistryCode::kOk);
  EXPECT_TRUE(apply_.view().group(GroupId(77))->member(lost)->leaving);
  EXPECT_FALSE(apply_.view().group(GroupId(77))->member(successor)->leaving);
}

TEST_F(RegistryRecoveryTest, ReplacedReplicas_StayMarkedAfterTheirGroupHasEnded) {
  const ReplicaId former = apply_.replica(2, 2);
  EXPECT_FALSE(apply_.view().is_superseded(GroupId(2), former));
  apply_(RecoverGroups{{{GroupId(2), apply_.replica(2, 1)}}});
  const ReplicaId successor = apply_.replica(2, 2);
  apply_(DeleteGroup{GroupId(2)});
  const Result<RegistryView> restarted = RegistryReader::read(encoded());
  ASSERT_TRUE(restarted);
  EXPECT_TRUE(restarted->is_superseded(GroupId(2), former));
  EXPECT_FALSE(restarted->is_superseded(GroupId(2), successor));
}

TEST_F(RegistryRecoveryTest, ReservedRangeOfARecoveredOne_StaysMarkedAfterItsReservationHasEnded) {
  const GroupId range = kFirstRangeGroup;
  const GroupId upper = reserve();
  const ReplicaId former = on_node_1(upper);
  ASSERT_EQ(recover(range.value, on_node_1(range)).code, RegistryCode::kOk);
  apply_(MemberConfirmed{range, on_node_1(range), true});
  apply_(DropReservation{range, Term(9)});
  EXPECT_FALSE(apply_.view().group(upper));
  EXPECT_TRUE(apply_.view().is_superseded(upper, former));
}

TEST_F(RegistryRecoveryTest, ReplicasOfALostRegistry_AreRemovedLikeAnyOther) {
  const GroupId group(77);
  const uint32_t serial = apply_.view().next_serial();
  const ReplicaId kept = ReplicaId::make(NodeId(1), serial);
  const ReplicaId learned = ReplicaId::make(NodeId(2), serial + 1);
  const ReplicaId unlisted = ReplicaId::make(NodeId(3), serial + 2);
  Applied next;
  next(RestoreRegistry{NodeId(1), uuid_of(1), restored_replica(apply_.view(), NodeId(1)),
                       encoded()});
  ASSERT_TRUE(next(LearnGroups{{{group, {kept, learned}, {}}}}).changed);
  EXPECT_FALSE(next.view().is_removed(group, unlisted));
  ASSERT_TRUE(next(MemberConfirmed{group, unlisted, true}).changed);
  next(RemoveMember{group, NodeId(2)});
  for (const ReplicaId replica : {learned, unlisted}) {
    EXPECT_FALSE(next.view().is_removed(group, replica));
    next(ReplicaRemoved{group, replica});
    EXPECT_TRUE(next.view().is_removed(group, replica));
    EXPECT_FALSE(next(MemberConfirmed{group, replica, true}).changed);
  }
}

TEST_F(RegistryRecoveryTest, NewCluster_OfANodeThatKnowsItWasGivenUp_KeepsItsCopies) {
  const ReplicaId kept = apply_.replica(2, 2);
  apply_(GiveUpNodes{{NodeId(2)}, {NodeId(1)}});
  Applied next;
  ASSERT_TRUE(next(RestoreRegistry{NodeId(2),
                                   uuid_of(2),
                                   restored_replica(apply_.view(), NodeId(2)),
                                   encoded(),
                                   ClusterId(123),
                                   {{GroupId(2), kept}}})
                  .changed);
  EXPECT_EQ(next.group(2).takeover, (Takeover{kept, next.replica(2, 2)}));
}

TEST_F(RegistryRecoveryTest, NewCluster_KeepsWhatTheSurvivorHas) {
  apply_(EnableRanges{{NodeId(2), NodeId(3)}});
  const ReplicaId kept = apply_.replica(2, 1);
  RestoreRegistry command{NodeId(1), uuid_of(1),     restored_replica(apply_.view(), NodeId(1)),
                          encoded(), ClusterId(123), {{GroupId(2), kept}}};
  Applied next;
  ASSERT_EQ(next(command).code, RegistryCode::kOk);
  EXPECT_EQ(next.view().cluster(), ClusterId(123));
  EXPECT_EQ(next.view().nodes().size(), 1u);
  EXPECT_EQ(next.view().group_count(), 2u) << "group 0 and the one that it has";
  EXPECT_THAT(next.voters(2), ElementsAre(1));
  EXPECT_EQ(next.group(2).takeover, (Takeover{kept, next.replica(2, 1)}));
  EXPECT_GT(next.replica(2, 1), command.replica);
  EXPECT_EQ(next.group(0).members.size(), 1u);
}

TEST_F(RegistryRecoveryTest, NodesAreGivenUp_TheyAreMembersOfNothing_AndMayJoinAgainAtOnce) {
  const RegistryCommand command = GiveUpNodes{{NodeId(2), NodeId(3)}, {NodeId(1)}};
  EXPECT_EQ(*decode_command(encode_command(command).view()), command);
  ASSERT_TRUE(apply_(command).changed);
  EXPECT_EQ(apply_.view().nodes().size(), 1u);
  EXPECT_THAT(apply_.voters(2), ElementsAre(1));
  EXPECT_EQ(apply_(GiveUpNodes{{NodeId(1)}, {}}).code, RegistryCode::kConflict);
  ASSERT_EQ(apply_(join(2, 1, 2)).code, RegistryCode::kOk);
  apply_.confirm_all();
  ASSERT_NE(apply_.view().node(NodeId(2)), nullptr);
  EXPECT_EQ(apply_.view().node(NodeId(2))->state, NodeState::kMember);
  EXPECT_EQ(apply_.group(0).members.size(), 2u);
  EXPECT_EQ(apply_.group(2).members.size(), 1u);
}

TEST_F(RegistryRecoveryTest, GapIsFilled_ByANewerRange_AndNeverOverALiveOne) {
  ASSERT_TRUE(apply_(EnableRanges{{NodeId(3)}}).changed);
  const std::vector<NodeId> alive = {NodeId(1), NodeId(2)};
  EXPECT_EQ(apply_(FillGap{"", "m", {}, 0, {}, alive}).code, RegistryCode::kStaleDecision);
  EXPECT_EQ(apply_(FillGap{"", "m", kFirstRangeGroup, 2, {}, alive}).code,
            RegistryCode::kStaleDecision);
  const RegistryCommand command = FillGap{"", "m", kFirstRangeGroup, 1, {}, alive};
  EXPECT_EQ(*decode_command(encode_command(command).view()), command);
  ASSERT_TRUE(apply_(command).changed);
  EXPECT_EQ(apply_(command).code, RegistryCode::kStaleDecision) << "the second time";
  const RangeEntry first = *apply_.view().ranges().find("a");
  EXPECT_GT(first.group, kFirstRangeGroup);
  EXPECT_GT(first.version, 1u);
  EXPECT_THAT(apply_.voters(first.group.value), ElementsAre(1, 2));
  EXPECT_EQ(apply_.view().ranges().find("m"), nullptr);
  ASSERT_TRUE(apply_(FillGap{"m", "", {}, 0, first.group, {}}).changed);
  EXPECT_EQ(apply_.view().ranges().find("m")->group, first.group);
  EXPECT_GT(apply_.view().ranges().find("m")->version, first.version);
}

}  // namespace
}  // namespace multiraft::registry
