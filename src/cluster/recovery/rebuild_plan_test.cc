#include "cluster/recovery/rebuild_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "base/range_groups.h"
#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::cluster {
namespace {

using registry::testing::Applied;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// One node with the only range, and a registry that was made again: the lost one may have known
/// more.
class RebuildPlanTest : public ::testing::Test {
 protected:
  void SetUp() override {
    Applied former;
    former(registry::testing::bootstrap());
    former(registry::EnableRanges{{NodeId(1)}});
    registry::RegistryWriter writer(former.registry.share());
    std::string state;
    writer.next(SIZE_MAX, state);
    lost_serial_ = former.view().next_serial() + 5;
    const ReplicaId replica = registry::restored_replica(former.view(), NodeId(1));
    ASSERT_EQ(
        apply_(registry::RestoreRegistry{NodeId(1), registry::testing::uuid_of(1), replica, state})
            .code,
        registry::RegistryCode::kOk);
  }
  ReplicaReport report(GroupId group, uint32_t serial, uint64_t version, std::string start,
                       std::string end) const {
    const ReplicaId replica = ReplicaId::make(NodeId(1), serial);
    return {group,   replica,          {replica},     {}, {}, Term(2), LogIndex(20),
            version, std::move(start), std::move(end)};
  }
  ReplicaReport first(uint64_t version, std::string start, std::string end) const {
    return report(kRange, apply_.replica(kRange.value, 1).serial(), version, std::move(start),
                  std::move(end));
  }

  static constexpr GroupId kRange = kFirstRangeGroup;
  static constexpr GroupId kOther{kFirstRangeGroup.value + 9};
  Applied apply_;
  uint32_t lost_serial_ = 0;  ///< Given out by the lost registry.
};

TEST_F(RebuildPlanTest, NothingIsMissing_NothingIsChanged) {
  EXPECT_EQ(plan_rebuild(apply_.view(), {first(1, "", "")}), RebuildPlan());
}

TEST_F(RebuildPlanTest, SplitThatTheRegistryMissed_IsLearnt) {
  const RebuildPlan plan =
      plan_rebuild(apply_.view(), {first(2, "", "m"), report(kOther, lost_serial_, 2, "m", "")});
  EXPECT_THAT(plan.holes, IsEmpty());
  EXPECT_THAT(plan.overlaps, IsEmpty());
  ASSERT_EQ(plan.groups.size(), 2u);
  ASSERT_EQ(apply_(registry::LearnGroups{plan.groups}).code, registry::RegistryCode::kOk);
  EXPECT_EQ(apply_.view().ranges().find("a")->end, "m");
  EXPECT_EQ(apply_.view().ranges().find("x")->group, kOther);
  EXPECT_EQ(apply_.replica(kOther.value, 1).serial(), lost_serial_);
  EXPECT_EQ(plan_rebuild(apply_.view(), {first(2, "", "m")}), RebuildPlan());
}

TEST_F(RebuildPlanTest, ExplicitGroupThatTheRegistryMissed_IsLearnt) {
  const RebuildPlan plan =
      plan_rebuild(apply_.view(), {report(GroupId(7), lost_serial_, 0, "", "")});
  ASSERT_EQ(plan.groups.size(), 1u);
  ASSERT_EQ(apply_(registry::LearnGroups{plan.groups}).code, registry::RegistryCode::kOk);
  EXPECT_THAT(apply_.voters(7), ElementsAre(1));
  EXPECT_THAT(plan_rebuild(apply_.view(), {report(GroupId(8), 1, 0, "", "")}).groups, IsEmpty())
      << "the registry knows that this replica was removed";
}

TEST_F(RebuildPlanTest, SplitThatARecoveryHasDiscarded_IsNotLearntWhileTheOwnerIsSilent) {
  ASSERT_TRUE(apply_(registry::RecoverGroups{{{kRange, apply_.replica(kRange.value, 1)}}}).is_ok());
  EXPECT_EQ(plan_rebuild(apply_.view(), {report(kOther, lost_serial_, 2, "m", "")}), RebuildPlan());
}

TEST_F(RebuildPlanTest, TwoRangesClaimAKey_TheHigherVersionWins) {
  const RebuildPlan plan = plan_rebuild(apply_.view(), {report(kOther, lost_serial_, 3, "m", "t")});
  EXPECT_THAT(plan.overlaps, ElementsAre(KeySpan{"m", "t"}));
  EXPECT_THAT(plan.holes, ElementsAre(KeySpan{"t", ""})) << "a range has one piece";
  ASSERT_EQ(plan.groups.size(), 2u);
  EXPECT_EQ(plan.groups[0].end, "m");
  EXPECT_EQ(apply_(registry::LearnGroups{{plan.groups[1]}}).code,
            registry::RegistryCode::kStaleDecision)
      << "the first range still holds all keys";
  EXPECT_EQ(apply_.view().ranges().size(), 1u);
  EXPECT_EQ(apply_(registry::LearnGroups{plan.groups}).code, registry::RegistryCode::kOk);
}

}  // namespace
}  // namespace multiraft::cluster
