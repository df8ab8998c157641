#include <absl/strings/escaping.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

class RegistryFences : public ::testing::Test {
 protected:
  using Step = UpdateFence::Action;

  void SetUp() override {
    apply_(testing::bootstrap());
    ASSERT_EQ(create("first", "b", "d"), RegistryCode::kOk);
    id_ = fence().id;
  }

  RegistryCode create(const std::string& holder, const char* start, const char* end) {
    return apply_(UpdateFence{.start = start, .end = end, .holder = holder, .now_ms = 5}).code;
  }
  RegistryCode step(Step action, const char* holder, FencePhase phase, const char* replaces = "") {
    return apply_(UpdateFence{action, id_, "", "", holder, replaces, phase}).code;
  }
  const FenceRecord& fence() const { return apply_.view().fences().fences.front(); }

  testing::Applied apply_;
  uint64_t id_ = 0;
};

TEST_F(RegistryFences, Creation_CanBeRetried_AndRefusesAnOverlap) {
  EXPECT_EQ(create("first", "b", "d"), RegistryCode::kOk);
  EXPECT_EQ(apply_.view().fences().fences.size(), 1U);
  EXPECT_EQ(create("second", "c", ""), RegistryCode::kFenceOverlaps);
  EXPECT_EQ(create("second", "d", "c"), RegistryCode::kInvalid);
  EXPECT_EQ(create("second", "d", ""), RegistryCode::kOk);
}

TEST_F(RegistryFences, Takeover_RaisesTheToken_AndKeepsThePhase) {
  step(Step::kChange, "first", FencePhase::kAll);
  step(Step::kConfirm, "first", FencePhase::kAll);
  EXPECT_EQ(step(Step::kChange, "second", FencePhase::kAll), RegistryCode::kFenceTakenOver);
  EXPECT_EQ(step(Step::kChange, "second", FencePhase::kWrites, "first"), RegistryCode::kOk);
  EXPECT_GT(fence().token, id_);
  EXPECT_EQ(fence().phase, FencePhase::kAll);
  EXPECT_FALSE(fence().is_enforced);
  EXPECT_EQ(step(Step::kChange, "first", FencePhase::kLifting, "second"),
            RegistryCode::kFenceTakenOver);
}

TEST_F(RegistryFences, LostKeys_AreJoined_AndOpenedOnlyWhereAnEarlierBackupIsRestored) {
  FenceTable table = apply_.view().fences();
  table.close_lost_keys("c", "m", 100);
  table.close_lost_keys("m", "", 200);
  ASSERT_EQ(table.loss_count(), 1U);
  table.open_lost_keys("", "", /*saved_ms=*/150);
  ASSERT_EQ(table.loss_count(), 1U);
  table.open_lost_keys("e", "g", /*saved_ms=*/50);
  ASSERT_EQ(table.fences.size(), 3U);
  EXPECT_EQ(table.fences[1].start + "-" + table.fences[1].end, "c-e");
  EXPECT_EQ(table.fences[2].start + "-" + table.fences[2].end, "g-");
  EXPECT_TRUE(table.is_valid());
}

TEST_F(RegistryFences, LostKeys_CannotBeTakenOver_AndOutlastAnAbandonedRestore) {
  const RegistryCommand gap = FillGap{"m", "", {}, 0, {}, {NodeId(1)}, /*emptied_ms=*/100};
  EXPECT_EQ(*decode_command(encode_command(gap)), gap);
  EXPECT_EQ(version_needed(gap), 7U);
  ASSERT_TRUE(apply_(gap).is_ok());
  id_ = apply_.view().fences().held_by(kLossHolder)->id;
  EXPECT_EQ(step(Step::kChange, "other", FencePhase::kAll, "lost-keys"),
            RegistryCode::kFenceTakenOver);
  EXPECT_EQ(create("other", "x", "y"), RegistryCode::kFenceOverlaps);
  UpdateRestore restore{
      .run = 10, .source = {apply_.view().cluster(), 1, 1}, .scope = {{}, {{"m", ""}}}};
  ASSERT_TRUE(apply_(restore).changed);
  ASSERT_TRUE(apply_(UpdateRestore{UpdateRestore::Action::kAbandon, 10}).changed);
  EXPECT_EQ(apply_.view().fences().loss_count(), 1U);
  restore.previous_run = std::exchange(restore.run, 20);
  ASSERT_TRUE(apply_(restore).changed);
  ASSERT_TRUE(apply_(UpdateRestore{UpdateRestore::Action::kFinish, 20}).changed);
  EXPECT_EQ(apply_.view().fences().loss_count(), 0U);
}

TEST_F(RegistryFences, LostKeys_AreOpenedByAnotherCluster_OnlyIfThisOneCameFromItBeforeTheLoss) {
  using Action = UpdateRestore::Action;
  apply_ = {};
  apply_(testing::bootstrap());
  uint64_t run = 0;
  const auto restore = [&](uint64_t cluster, uint64_t now_ms) {
    const ClusterId source(apply_.view().cluster().value + cluster);
    UpdateRestore begin{.run = run + 10, .previous_run = run, .source = {source, 1, 0}};
    begin.now_ms = now_ms;
    run = begin.run;
    EXPECT_TRUE(apply_(begin).changed);
    EXPECT_TRUE(apply_(UpdateRestore{Action::kFinish, run}).changed);
    return apply_.view().fences().loss_count();
  };
  restore(1, 50);
  ASSERT_TRUE(apply_(FillGap{"m", "", {}, 0, {}, {NodeId(1)}, /*emptied_ms=*/100}).is_ok());
  EXPECT_EQ(restore(2, 150), 1U);
  EXPECT_EQ(restore(2, 160), 1U);
  EXPECT_EQ(restore(1, 170), 0U);
}

TEST_F(RegistryFences, Backup_HasOnlyTheFencesAroundLostKeys) {
  ASSERT_TRUE(apply_(FillGap{"m", "", {}, 0, {}, {NodeId(1)}, /*emptied_ms=*/100}).is_ok());
  std::string bytes;
  RegistryWriter(apply_.registry.share(), RegistryWriter::Purpose::kBackup).next(SIZE_MAX, bytes);
  const Result<RegistryView> saved = RegistryReader::read(bytes);
  ASSERT_TRUE(saved.is_ok()) << saved.status().to_string();
  EXPECT_EQ(saved->fences().fences, std::vector{*apply_.view().fences().held_by(kLossHolder)});
}

TEST_F(RegistryFences, BackupAfterARecovery_KeepsItsFormatBelowClusterVersion7) {
  for (const uint32_t version : {6U, 7U}) {
    apply_ = {};
    apply_(testing::bootstrap(1, 1, {1, version}));
    ASSERT_TRUE(apply_(RecoverGroups{{{GroupId(1), apply_.replica(1, 1)}}}).changed);
    std::string bytes;
    RegistryWriter(apply_.registry.share(), RegistryWriter::Purpose::kBackup).next(SIZE_MAX, bytes);
    EXPECT_EQ(bytes[0] >= 6, version == 7);
  }
}

TEST_F(RegistryFences, DelayedCreation_DoesNotBringBackALiftedFence) {
  EXPECT_EQ(step(Step::kRemove, "", FencePhase::kLifting), RegistryCode::kConflict);
  step(Step::kChange, "first", FencePhase::kLifting);
  EXPECT_EQ(step(Step::kChange, "first", FencePhase::kAll), RegistryCode::kFenceTakenOver);
  EXPECT_EQ(step(Step::kRemove, "", FencePhase::kLifting), RegistryCode::kOk);
  EXPECT_EQ(create("first", "b", "d"), RegistryCode::kFenceTakenOver);
  EXPECT_EQ(create("second", "b", "d"), RegistryCode::kOk);
  EXPECT_GT(fence().token, id_);
}

TEST_F(RegistryFences, Confirmation_RequestsOneRestorePoint) {
  apply_(ReportBackup{.name = "b", .progress = BackupProgress{.location_id = "id1"}});
  step(Step::kConfirm, "first", FencePhase::kWrites);
  step(Step::kConfirm, "first", FencePhase::kWrites);
  EXPECT_EQ(apply_.view().backups()->front().checks.point_requests, 1U);
}

TEST_F(RegistryFences, Recovery_TakesTheFenceFromItsHolder) {
  ASSERT_TRUE(apply_(RecoverGroups{{{GroupId(1), apply_.replica(1, 1)}}}).changed);
  EXPECT_EQ(step(Step::kChange, "first", FencePhase::kLifting), RegistryCode::kFenceTakenOver);
  EXPECT_EQ(step(Step::kChange, "second", FencePhase::kAll, "recovery"), RegistryCode::kOk);
}

TEST_F(RegistryFences, RestoreAndFence_ExcludeEachOther) {
  const auto restore = [this](const char* start, const char* end) {
    return apply_(UpdateRestore{
        .run = 10, .source = {ClusterId(1), 1, /*part=*/1}, .scope = {.spans = {{start, end}}}});
  };
  EXPECT_EQ(restore("a", "c").code, RegistryCode::kConflict);
  EXPECT_TRUE(restore("x", "y").changed);
  EXPECT_EQ(create("second", "w", ""), RegistryCode::kFenceOverlaps);
}

TEST_F(RegistryFences, SnapshotAndCommand_KeepEveryField) {
  step(Step::kChange, "second", FencePhase::kAll, "first");
  RegistryWriter writer(apply_.registry.share());
  std::string all;
  std::string piece;
  for (writer.next(1, piece); !piece.empty(); writer.next(1, piece)) all += piece;
  const Result<RegistryView> read = RegistryReader::read(all);
  ASSERT_TRUE(read) << read.status().message();
  EXPECT_EQ(read->fences(), apply_.view().fences());

  const UpdateFence command{Step::kChange, 2, "a", "b", "h", "r", FencePhase::kAll, "n", 3};
  EXPECT_EQ(absl::BytesToHexString(std::string(encode_command(command).view())),
            "013f01020000000000000001000000610100000062010000006801000000720101010000006e"
            "0300000000000000");
  EXPECT_EQ(version_needed(command), 7U);
}

}  // namespace
}  // namespace multiraft::registry
