#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/range_groups.h"
#include "registry/codec.h"
#include "registry/replica_trust.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

/// Three nodes with group 1 and one range.
class RegistryComparisons : public ::testing::Test {
 protected:
  static constexpr uint64_t kRange = kFirstRangeGroup.value;

  void SetUp() override {
    apply_(testing::bootstrap());
    for (uint64_t node = 2; node <= 3; ++node) apply_(testing::join(node));
    apply_(EnableRanges{{NodeId(1), NodeId(2), NodeId(3)}});
    apply_.settle_all();
  }
  /// Whatever a test has done, the state survives a snapshot.
  void TearDown() override {
    std::string bytes;
    RegistryWriter(apply_.registry.share()).next(SIZE_MAX, bytes);
    const Result<RegistryView> read = RegistryReader::read(bytes);
    ASSERT_TRUE(read.is_ok()) << read.status().to_string();
    for (const GroupRecord* group : apply_.view().groups()) {
      EXPECT_EQ(*read->group(group->id), *group);
    }
  }
  RecordComparison third_differs(uint64_t group) {
    RecordComparison result = comparison_of(apply_.group(group));
    result.agreement = Agreement::kMinorityDiffers;
    result.differing = {apply_.replica(group, 3)};
    return result;
  }
  RecordComparison dispute_in(uint64_t group) {
    RecordComparison result = comparison_of(apply_.group(group));
    result.agreement = Agreement::kMinorityDiffers;
    return result;
  }
  /// One character for each of the first nodes: + is trusted, - is wrong, and ? is tied.
  std::string trust(uint64_t group, uint64_t nodes = 3) {
    std::string marks;
    for (uint64_t node = 1; node <= nodes; ++node) {
      marks += "+?-"[static_cast<size_t>(trust_in(apply_.view(), GroupId(group), NodeId(node)))];
    }
    return marks;
  }
  void reserve_split() {
    const RecordComparison range = comparison_of(apply_.group(kRange));
    ASSERT_TRUE(
        apply_(ReserveSplit{range.group, range.version, Term(1), range.members, {}}).changed);
  }

  testing::Applied apply_;
};

TEST_F(RegistryComparisons, ReplicaThatLeavesWithoutAMajority_StaysDisputed_UnlikeAnOutvotedOne) {
  const ReplicaId outvoted = apply_.replica(kRange, 3);
  apply_(third_differs(kRange));
  const ReplicaId dropped = apply_.replica(1, 3);
  RecordComparison result = comparison_of(apply_.group(1));
  result.agreement = Agreement::kNoMajority;
  apply_(result);
  ASSERT_TRUE(apply_(RemoveMember{GroupId(1), NodeId(3)}).is_ok());
  apply_.confirm_all();
  apply_.settle_all();
  apply_(comparison_of(apply_.group(1)));
  ASSERT_FALSE(apply_.group(1).differs());
  EXPECT_TRUE(apply_.view().is_disputed(GroupId(1), dropped));
  EXPECT_FALSE(apply_.view().is_disputed(GroupId(1), apply_.replica(1, 1)));
  EXPECT_FALSE(apply_.view().is_disputed(GroupId(kRange), outvoted));
}

TEST_F(RegistryComparisons, Minority_GetsASuccessorOnItsNode_WhichStaysInTheCluster) {
  const ReplicaId wrong = apply_.replica(1, 3);
  ASSERT_TRUE(apply_(third_differs(1)).changed);
  EXPECT_TRUE(apply_.group(1).member(wrong)->leaving);
  EXPECT_NE(apply_.replica(1, 3), wrong);
  apply_.confirm_all();
  apply_.settle_all();
  EXPECT_THAT(apply_.voters(1), ::testing::ElementsAre(1, 2, 3));
  EXPECT_EQ(apply_.view().node(NodeId(3))->state, NodeState::kMember);
  EXPECT_TRUE(apply_.group(1).differs());
  apply_(comparison_of(apply_.group(1)));
  EXPECT_FALSE(apply_.group(1).differs());
}

TEST_F(RegistryComparisons, Dispute_TrustsNobody_UntilAMajorityAgrees) {
  apply_(dispute_in(1));
  EXPECT_EQ(trust(1), "???");
  EXPECT_EQ(apply_.view().differing_count(), 1U);
  RecordComparison two_agree = dispute_in(1);
  two_agree.agreeing = {apply_.replica(1, 1), apply_.replica(1, 2)};
  apply_(two_agree);
  EXPECT_EQ(trust(1), "++-");
  apply_(third_differs(1));
  apply_.confirm_all();
  apply_.settle_all();
  EXPECT_EQ(trust(1), "+++");
  apply_(comparison_of(apply_.group(1)));
  EXPECT_EQ(apply_.view().differing_count(), 0U);
}

TEST_F(RegistryComparisons, CopyOfASuspect_IsOneToo_AndClearsNobody) {
  apply_(dispute_in(1));
  apply_(testing::join(4));
  EXPECT_EQ(trust(1, 4), "????");
  apply_.settle_all();
  apply_(RecordCopy{GroupId(1), NodeId(2)});
  apply_(RecordCopy{GroupId(1), NodeId(4)});
  RecordComparison copies_agree = dispute_in(1);
  copies_agree.agreeing = {apply_.replica(1, 1), apply_.replica(1, 2), apply_.replica(1, 4)};
  apply_(copies_agree);
  EXPECT_EQ(trust(1, 4), "????");
}

TEST_F(RegistryComparisons, DamagedReplicaBesideOneThatIsDown_LeavesTheThirdTrusted) {
  RecordComparison dispute = dispute_in(1);
  dispute.agreeing = {apply_.replica(1, 1)};
  apply_(dispute);
  EXPECT_EQ(trust(1), "+++");
}

TEST_F(RegistryComparisons, WrongReplicaInASplit_IsNotTrustedInEitherHalf) {
  reserve_split();
  const GroupId offspring = apply_.group(kRange).range->offspring;
  apply_(third_differs(kRange));
  EXPECT_EQ(trust(kRange) + trust(offspring.value), "++-++-");
  apply_(SplitDone{GroupId(kRange), offspring, "m", 2});
  EXPECT_EQ(trust(kRange) + trust(offspring.value), "++-++-");
}

TEST_F(RegistryComparisons, ResultThatArrivesAfterASplit_ReachesTheNewRange) {
  const RecordComparison late = third_differs(kRange);
  reserve_split();
  const GroupId offspring = apply_.group(kRange).range->offspring;
  apply_(SplitDone{GroupId(kRange), offspring, "m", 2});
  apply_(late);
  EXPECT_EQ(trust(kRange) + trust(offspring.value), "++-++-");
}

TEST_F(RegistryComparisons, WrongReplicaInAMerge_IsNotTrustedInTheMergedRange) {
  reserve_split();
  const GroupId right = apply_.group(kRange).range->offspring;
  apply_(SplitDone{GroupId(kRange), right, "m", 2});
  ASSERT_TRUE(apply_(MergeRanges{GroupId(kRange)}).changed);
  ASSERT_TRUE(apply_.group(kRange).range->is_locked());
  apply_(third_differs(right.value));
  EXPECT_EQ(trust(kRange) + trust(right.value), "++-++-");
}

TEST_F(RegistryComparisons, RepeatedResult_DoesNotReplaceTheSuccessor) {
  const RecordComparison result = third_differs(1);
  apply_(result);
  apply_.confirm_all();
  apply_.settle_all();
  EXPECT_FALSE(apply_(result).changed);
  EXPECT_TRUE(is_at_rest(apply_.group(1)));
}

TEST_F(RegistryComparisons, ReplicaThatDiffers_IsNeverCalledBack) {
  const ReplicaId wrong = apply_.replica(1, 3);
  apply_(third_differs(1));
  apply_(ChangeMembers{GroupId(1), false, true, {{NodeId(3), Place::kNone}}});
  apply_(AddMember{GroupId(1), NodeId(3)});
  EXPECT_TRUE(apply_.group(1).member(wrong)->leaving);
}

TEST_F(RegistryComparisons, DuringASplit_NothingIsReplaced_AndBothHalvesStayInDoubt) {
  const RecordComparison equal = comparison_of(apply_.group(kRange));
  apply_(RecordCopy{GroupId(kRange), NodeId(3)});
  reserve_split();
  const GroupId offspring = apply_.group(kRange).range->offspring;
  ASSERT_TRUE(apply_(third_differs(kRange)).changed);
  EXPECT_EQ(apply_.group(kRange).members.size(), 3u);
  ASSERT_TRUE(apply_(SplitDone{GroupId(kRange), offspring, "m", 2}).changed);
  EXPECT_EQ(apply_(equal).code, RegistryCode::kStaleDecision);
  EXPECT_TRUE(apply_.group(kRange).differs());
  EXPECT_TRUE(apply_.group(offspring.value).differs());
  EXPECT_TRUE(apply_.group(offspring.value).member_on(NodeId(3))->is_copy);
}

TEST_F(RegistryComparisons, MajorityThatNeedsACopy_ReplacesNobody_UntilAllWereFoundEqual) {
  ASSERT_TRUE(apply_(RecordCopy{GroupId(1), NodeId(2)}).changed);
  apply_(third_differs(1));
  EXPECT_EQ(apply_.group(1).agreement, Agreement::kNoMajority);
  EXPECT_TRUE(is_at_rest(apply_.group(1)));
  apply_(comparison_of(apply_.group(1)));
  apply_(third_differs(1));
  EXPECT_FALSE(is_at_rest(apply_.group(1)));
}

TEST_F(RegistryComparisons, DamagedReplica_IsReplaced_AlsoBesideACopy) {
  apply_(RecordCopy{GroupId(1), NodeId(2)});
  RecordComparison result = third_differs(1);
  result.damaged = 1;
  apply_(result);
  EXPECT_FALSE(is_at_rest(apply_.group(1)));
}

TEST_F(RegistryComparisons, MajorityThatAppearsAfterNone_ReplacesNobody) {
  RecordComparison none = comparison_of(apply_.group(1));
  none.agreement = Agreement::kNoMajority;
  apply_(none);
  EXPECT_FALSE(apply_(third_differs(1)).changed);
}

TEST_F(RegistryComparisons, RangeWithoutAMajority_IsNeitherMovedNorMerged) {
  reserve_split();
  apply_(SplitDone{GroupId(kRange), apply_.group(kRange).range->offspring, "m", 2});
  RecordComparison none = comparison_of(apply_.group(kRange));
  none.agreement = Agreement::kNoMajority;
  apply_(none);
  const PlaceReplicas move{
      none.group, places_of(apply_.group(kRange)), {{NodeId(3), Place::kNone}}};
  EXPECT_THAT(apply_(move).text, ::testing::HasSubstr("differ"));
  EXPECT_THAT(apply_(MergeRanges{none.group}).text, ::testing::HasSubstr("differ"));
}

TEST_F(RegistryComparisons, Backup_KeepsTheFormatOfClusterVersion2) {
  const ReplicaId wrong = apply_.replica(1, 3);
  apply_(third_differs(1));
  std::string bytes;
  RegistryWriter(apply_.registry.share(), RegistryWriter::Purpose::kBackup).next(SIZE_MAX, bytes);
  EXPECT_EQ(bytes[0], 4);
  const Result<RegistryView> read = RegistryReader::read(bytes);
  ASSERT_TRUE(read.is_ok()) << read.status().to_string();
  EXPECT_TRUE(read->group(GroupId(1))->member(wrong)->leaving);
}

TEST_F(RegistryComparisons, ResultThatNamesAllVoters_LeavesOne) {
  RecordComparison result = third_differs(1);
  result.differing = result.members;
  result.damaged = 3;
  apply_(result);
  EXPECT_EQ(std::ranges::count(apply_.group(1).members, true, &MemberRecord::leaving), 2);
}

TEST_F(RegistryComparisons, Dispute_ReplacesNobody_AndALaterMajorityStillDecides) {
  RecordComparison dispute = third_differs(1);
  dispute.differing.clear();
  ASSERT_TRUE(apply_(dispute).changed);
  EXPECT_TRUE(apply_.group(1).differs());
  EXPECT_TRUE(is_at_rest(apply_.group(1)));
  apply_(third_differs(1));
  EXPECT_FALSE(is_at_rest(apply_.group(1)));
}

TEST_F(RegistryComparisons, RemovalOfANode_DoesNotWaitForTheSuccessorOfAWrongReplica) {
  apply_(third_differs(kRange));
  apply_(RemoveNode{NodeId(2), {}});
  EXPECT_THAT(apply_.voters(kRange), ::testing::ElementsAre(1, 3));
}

}  // namespace
}  // namespace multiraft::registry
