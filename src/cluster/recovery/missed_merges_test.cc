#include "cluster/recovery/missed_merges.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "base/range_groups.h"
#include "cluster/common/merge_rules.h"
#include "cluster/recovery/recovery_plan.h"
#include "registry/testing/commands.h"

namespace multiraft::cluster {
namespace {

/// The registry has merged the ranges at "m", to version 5. The next one begins at "t".
class MissedMergesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    apply_(registry::testing::bootstrap());
    apply_(registry::EnableRanges{{NodeId(1)}});
    apply_.settle_all();
    last_ = split("t", 1);
    const GroupId right = split("m", 2);
    reports_ = {report(kFirstRangeGroup, 3, "", "m"), report(last_, 2, "t", ""),
                report(right, 4, "m", "t")};
    apply_(registry::MergeRanges{kFirstRangeGroup});
    apply_(registry::MergeDecided{kFirstRangeGroup, 3, true});
    ASSERT_EQ(apply_.view().ranges().size(), 2U);
  }
  GroupId split(const std::string& key, uint64_t version) {
    const ReplicaId voter = apply_.replica(kFirstRangeGroup.value, 1);
    apply_(registry::ReserveSplit{kFirstRangeGroup, version, Term(1), {voter}, {}});
    const GroupId child = apply_.group(kFirstRangeGroup.value).range->offspring;
    apply_(registry::SplitDone{kFirstRangeGroup, child, key, version + 1});
    return child;
  }
  ReplicaReport report(GroupId range, uint64_t version, std::string start, std::string end) {
    const ReplicaId id = apply_.replica(range.value, 1);
    return {range,         id, {id}, {}, {}, Term(1), LogIndex(9), version, std::move(start),
            std::move(end)};
  }
  void take_back() {
    const std::vector<MissedMerge> missed = find_missed_merges(apply_.view(), reports_);
    ASSERT_EQ(missed.size(), 1U);
    apply_(missed[0].undoing);
    EXPECT_TRUE(find_missed_merges(apply_.view(), reports_).empty());
  }

  registry::testing::Applied apply_;
  GroupId last_;
  std::vector<ReplicaReport> reports_;
};

TEST_F(MissedMergesTest, AbsorbedRangeThatWasKept_GetsItsKeysBack) {
  take_back();
  ASSERT_EQ(apply_.view().ranges().size(), 3U);
  EXPECT_EQ(apply_.view().ranges().find("p")->group, reports_.back().group);
}

TEST_F(MissedMergesTest, AbsorbedRangeWithoutACopy_StartsEmpty) {
  reports_.pop_back();
  take_back();
  const RecoveryPlan plan = plan_recovery(apply_.view(), {}, {NodeId(1)}, reports_);
  ASSERT_EQ(plan.gaps.size(), 1U);
  EXPECT_EQ(plan.gaps[0].start, "m");
  EXPECT_EQ(plan.gaps[0].end, "t");
  EXPECT_FALSE(plan.gaps[0].heir);
}

TEST_F(MissedMergesTest, NextMerge_EndsAndItsRightRangeThaws) {
  apply_(registry::MergeRanges{kFirstRangeGroup});
  ASSERT_TRUE(apply_.group(last_.value).range->is_locked());
  take_back();
  kv::RangeDescriptor frozen{kv::RangeDescriptor::Kind::kRange, 0, frozen_version(2), "t", ""};
  frozen.frozen = kv::Freeze{kFirstRangeGroup, 5, kv::Revision(9)};
  EXPECT_EQ(merge_duty(apply_.view(), last_, frozen).value_or(MergeDuty()).kind,
            MergeDuty::Kind::kThaw);
}

TEST_F(MissedMergesTest, ReplicaThatLagsBehindAnother_HasMissedNothing) {
  reports_.push_back(report(kFirstRangeGroup, 5, "", "t"));
  EXPECT_TRUE(find_missed_merges(apply_.view(), reports_).empty());
}

}  // namespace
}  // namespace multiraft::cluster
