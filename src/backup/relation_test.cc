#include "backup/relation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace multiraft::backup {
namespace {

using registry::RestoreState;

constexpr ClusterId kProduction(11);
constexpr ClusterId kStaging(22);
constexpr uint64_t kBackupTakenMs = 5'000;

ClusterHistory staging_after(RestoreState state, uint64_t part = 0) {
  return {
      kStaging, "2-0a1b2c3d", {{.state = state, .source = {kProduction, kBackupTakenMs, part}}}};
}

TEST(Relation, SameId_IsTheSameHistoryOnlyInTheSameEpoch) {
  EXPECT_EQ(relation_of({kProduction}, {kProduction}), Relation::kSameHistory);
  EXPECT_EQ(relation_of({kProduction, "2-aa"}, {kProduction, "2-aa"}), Relation::kSameHistory);
  EXPECT_EQ(relation_of({kProduction, "2-aa"}, {kProduction}), Relation::kOtherEpoch);
  EXPECT_EQ(relation_of({kProduction}, {kProduction, "2-aa"}), Relation::kOtherEpoch);
  EXPECT_EQ(relation_of({kProduction, "2-bb"}, {kProduction, "2-aa"}), Relation::kOtherEpoch);
}

TEST(Relation, OnlyAFinishedFullRestore_RelatesTwoClusters_AndOnlyInOneDirection) {
  EXPECT_EQ(relation_of({kProduction}, staging_after(RestoreState::kFinished)),
            Relation::kRestoredFrom);
  EXPECT_EQ(relation_of({kStaging, "2-0a1b2c3d"}, {kProduction}), Relation::kOtherCluster);
  for (const ClusterHistory& staging :
       {staging_after(RestoreState::kAbandoned), staging_after(RestoreState::kUnfinished),
        staging_after(RestoreState::kFinished, /*part=*/7)}) {
    EXPECT_EQ(relation_of({kProduction}, staging), Relation::kOtherCluster);
  }
}

TEST(Relation, CopyOfTheRestoredCluster_IsUnrelated) {
  const ClusterHistory staging = staging_after(RestoreState::kFinished);
  EXPECT_EQ(relation_of({kProduction, "2-aa", kBackupTakenMs}, staging), Relation::kRestoredFrom);
  for (const uint64_t taken_ms : {kBackupTakenMs - 1, kBackupTakenMs + 1}) {
    EXPECT_EQ(relation_of({kProduction, "2-aa", taken_ms}, staging), Relation::kOtherCluster);
  }
}

TEST(Relation, UserWhoCannotReadTheEpoch_NeverGetsTheBackupOfACopy) {
  const ClusterHistory hidden{kProduction, std::nullopt};
  EXPECT_EQ(relation_of({kProduction}, hidden), Relation::kSameHistory);
  EXPECT_EQ(relation_of({kProduction, "2-aa"}, hidden), Relation::kHidden);
  EXPECT_THAT(check_related("monday", {kStaging}, hidden).message(),
              ::testing::HasSubstr("role monitor"));
}

TEST(Relation, Refusal_NamesBothClustersAndTheFlag) {
  const Status refusal = check_related("monday", {kStaging}, {kProduction});
  EXPECT_EQ(refusal.code(), StatusCode::kConflict);
  EXPECT_THAT(refusal.message(), ::testing::ContainsRegex("monday.* 22.* 11.*--other-cluster"));
  EXPECT_TRUE(check_related("monday", {kProduction}, {kProduction}).is_ok());
}

}  // namespace
}  // namespace multiraft::backup
