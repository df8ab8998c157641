// Merges that go as planned are tested by merge_sim. These are the cases after a registry was
// restored or a range recovered, in which the two disagree.

#include "cluster/common/merge_rules.h"

#include <gtest/gtest.h>

#include "base/range_groups.h"
#include "kv/range_merge.h"
#include "registry/testing/commands.h"

namespace multiraft::cluster {
namespace {

using Kind = MergeDuty::Kind;

constexpr GroupId kLeft = kFirstRangeGroup;

/// Two ranges at version 2, with a border at "m".
class MergeRules : public ::testing::Test {
 protected:
  void SetUp() override {
    apply_(registry::testing::bootstrap());
    apply_(registry::EnableRanges{{NodeId(1)}});
    apply_.settle_all();
    apply_(registry::ReserveSplit{kLeft, 1, Term(1), {apply_.replica(kLeft.value, 1)}, {}});
    right_ = apply_.group(kLeft.value).range->offspring;
    apply_(registry::SplitDone{kLeft, right_, "m", 2});
  }
  static kv::RangeDescriptor state(uint64_t version, std::string start, std::string end) {
    return {kv::RangeDescriptor::Kind::kRange, 0, version, std::move(start), std::move(end)};
  }
  static kv::RangeDescriptor frozen(uint64_t version) {
    kv::RangeDescriptor range = state(version, "m", "");
    range.frozen = kv::Freeze{kLeft, 2, kv::Revision(50)};
    return range;
  }
  std::optional<Kind> duty(GroupId range, const kv::RangeDescriptor& truth) {
    const std::optional<MergeDuty> found = merge_duty(apply_.view(), range, truth);
    return found ? std::optional(found->kind) : std::nullopt;
  }
  void cancel_a_merge() {
    apply_(registry::MergeRanges{kLeft});
    apply_(registry::MergeDecided{kLeft, 2, false});
    apply_(registry::RangeThawed{right_, 2});
  }

  registry::testing::Applied apply_;
  GroupId right_;
};

// The registry would drop a range that holds keys, and its nodes would destroy it.
TEST_F(MergeRules, LeftRangeThatHasGoneOnAfterACancellation_ReportsNoAbsorb) {
  apply_(registry::MergeRanges{kLeft});
  EXPECT_EQ(duty(kLeft, state(4, "", "")), Kind::kReportAbsorbed);
  EXPECT_EQ(duty(kLeft, state(4, "", "m")), std::nullopt);
  EXPECT_EQ(duty(kLeft, state(4, "", "f")), std::nullopt);
}

TEST_F(MergeRules, FrozenRange_OfAMergeThatTheRegistryLacks_ResumesIt) {
  EXPECT_EQ(duty(right_, frozen(3)), Kind::kResume);
  EXPECT_EQ(duty(right_, frozen(7)), std::nullopt) << "its record is corrected first";
}

TEST_F(MergeRules, RecoveredRanges_ThatLackTheEndOfACancelledMerge_RepeatIt) {
  cancel_a_merge();
  EXPECT_EQ(duty(right_, frozen(3)), Kind::kThaw);
  EXPECT_EQ(duty(kLeft, state(2, "", "m")), Kind::kRaiseVersion);
  EXPECT_EQ(duty(kLeft, state(3, "", "m")), std::nullopt);
}

TEST_F(MergeRules, RangesWithOtherBoundariesThanInTheRegistry_DoNotMerge) {
  apply_(registry::MergeRanges{kLeft});
  EXPECT_EQ(duty(kLeft, state(2, "", "")), std::nullopt);
  EXPECT_EQ(duty(right_, state(2, "m", "t")), Kind::kWait);
  EXPECT_EQ(judge_readiness({kLeft, right_, 2, 2}, state(2, "", "t"), 1, frozen(3), 1).code(),
            StatusCode::kConflict);
}

TEST_F(MergeRules, Node_WithTooManyExtents_IsNeverReady) {
  const kv::MergeStep step{kLeft, right_, 2, 2};
  EXPECT_TRUE(judge_readiness(step, state(2, "", "m"), kv::kExtentsMax - 1, frozen(3), 1));
  EXPECT_EQ(judge_readiness(step, state(2, "", "m"), kv::kExtentsMax, frozen(3), 1).code(),
            StatusCode::kConflict);
}

TEST_F(MergeRules, State_IsSuperseded_OnlyIfAllItsKeysHaveNewerOwners) {
  cancel_a_merge();  // Versions 3 and 4.
  EXPECT_TRUE(is_superseded(apply_.view().ranges(), state(2, "c", "")));
  EXPECT_TRUE(is_superseded(apply_.view().ranges(), state(3, "m", "t")));
  EXPECT_FALSE(is_superseded(apply_.view().ranges(), state(3, "c", "t")));
}

TEST(DiscardedSplit, OfARecoveryAtVersion3_IsRecognizedAfterTheUpgrade) {
  registry::testing::Applied apply;
  apply(registry::testing::bootstrap(1, 1, {1, 3}));
  apply(registry::EnableRanges{{NodeId(1)}});
  apply.settle_all();
  apply(registry::ReserveSplit{kLeft, 1, Term(1), {apply.replica(kLeft.value, 1)}, {}});
  const GroupId upper = apply.group(kLeft.value).range->offspring;
  const ReplicaId replica = apply.replica(upper.value, 1);
  EXPECT_FALSE(may_be_discarded_split(apply.view(), GroupId(upper.value + 1), replica))
      << "no recovery yet";

  apply(registry::RecoverGroups{{{kLeft, apply.replica(kLeft.value, 1)}}});
  apply(registry::MemberConfirmed{kLeft, apply.replica(kLeft.value, 1), true});
  apply(registry::DropReservation{kLeft, Term(9)});
  EXPECT_TRUE(may_be_discarded_split(apply.view(), upper, replica));

  const registry::NodeRecord node = *apply.view().node(NodeId(1));
  apply(registry::UpdateNode{node.id, node.uuid, node.raft_address, node.api_address, {1, 4}});
  apply(registry::RaiseClusterVersion{4});
  ASSERT_EQ(apply.view().cluster_version(), 4u);
  ASSERT_FALSE(apply.view().is_superseded(upper, replica));
  EXPECT_TRUE(may_be_discarded_split(apply.view(), upper, replica));
}

}  // namespace
}  // namespace multiraft::cluster
