#include <absl/strings/escaping.h>
#include <gtest/gtest.h>

#include <string>

#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

class RegistryEpochs : public ::testing::Test {
 protected:
  void SetUp() override { apply_(testing::bootstrap()); }

  RegistryOutcome report(std::optional<BackupCheckReport> checks, uint64_t point_ms = 0) {
    return apply_(ReportBackup{.name = "b",
                               .follower = "agent",
                               .restore_point_ms = point_ms,
                               .now_ms = now_ms_,
                               .progress = BackupProgress{.location_id = "id1"},
                               .checks = std::move(checks)});
  }
  const BackupChecks& checks() const { return apply_.view().backups()->front().checks; }
  RegistryView reopened(RegistryWriter::Purpose purpose) {
    RegistryWriter writer(apply_.registry.share(), purpose);
    std::string all;
    std::string piece;
    for (writer.next(1, piece); !piece.empty(); writer.next(1, piece)) all += piece;
    Result<RegistryView> view = RegistryReader::read(all);
    EXPECT_TRUE(view) << view.status().message();
    return view ? *view : RegistryView();
  }

  testing::Applied apply_;
  uint64_t now_ms_ = 10'000;
};

TEST_F(RegistryEpochs, SeveralProposals_BeginOneEpoch) {
  EXPECT_EQ(apply_.view().epoch().text(), "1");
  EXPECT_TRUE(apply_(BeginEpoch{"1", 0xa1b2c3d}).changed);
  const RegistryOutcome second = apply_(BeginEpoch{"1", 5});
  EXPECT_TRUE(second.is_ok());
  EXPECT_FALSE(second.changed);
  EXPECT_EQ(apply_.view().epoch().text(), "2-0a1b2c3d");
  EXPECT_EQ(apply_(BeginEpoch{"2-00000005", 6}).code, RegistryCode::kConflict);
  EXPECT_TRUE(apply_(BeginEpoch{"2-0a1b2c3d", 6}).changed);
  EXPECT_EQ(apply_(BeginEpoch{"1", 7}).code, RegistryCode::kConflict);
}

TEST_F(RegistryEpochs, OnlyTheEndOfAFullRestore_BeginsAnEpoch) {
  using Action = UpdateRestore::Action;
  apply_(UpdateRestore{.run = 10, .source = {ClusterId(1), 1, /*part=*/1}});
  ASSERT_TRUE(apply_(UpdateRestore{.action = Action::kFinish, .run = 10}).changed);
  apply_(UpdateRestore{.run = 20, .previous_run = 10, .source = {ClusterId(1), 1}});
  EXPECT_EQ(apply_.view().epoch(), Epoch());
  for (int retry = 0; retry < 2; ++retry) {
    apply_(UpdateRestore{.action = Action::kFinish, .run = 20});
    EXPECT_EQ(apply_.view().epoch().number, 2U);
  }
  EXPECT_EQ(apply_.view().epoch().cause, EpochCause::kRestore);
}

// CockroachDB 107751: a backup continued on another history of the cluster.
TEST_F(RegistryEpochs, AfterACopy_AnAgentMustNameTheNewEpoch) {
  ASSERT_TRUE(report({{.agent_version = 7, .epoch = "1", .head = "h"}}).is_ok());
  apply_(BeginEpoch{"1", 5});
  EXPECT_TRUE(checks().is_of_other_history);
  EXPECT_EQ(report({{.agent_version = 7, .epoch = "1"}}).code, RegistryCode::kWrongEpoch);
  EXPECT_EQ(report(std::nullopt).code, RegistryCode::kWrongEpoch);
  EXPECT_TRUE(report({{.agent_version = 7}}).is_ok());
  EXPECT_TRUE(checks().is_of_other_history);
  EXPECT_TRUE(report({{.agent_version = 7, .epoch = "2-00000005"}}).is_ok());
  EXPECT_FALSE(checks().is_of_other_history);
}

TEST_F(RegistryEpochs, OldAgent_IsNoted_AndEndsThePromisesOfItsPredecessor) {
  report({{.agent_version = 7, .head = "h", .verify_max_age_seconds = 60}});
  EXPECT_FALSE(checks().is_agent_old);
  report(std::nullopt);
  EXPECT_EQ(checks(), (BackupChecks{.head = "h", .is_agent_old = true}));
}

TEST_F(RegistryEpochs, Head_MovesOnlyFromTheExpectedOne) {
  const auto announce = [this](const char* previous, const char* head) {
    return report({{.agent_version = 7, .head = head, .previous_head = previous}}).code;
  };
  EXPECT_EQ(announce("a", "b"), RegistryCode::kWrongHead);
  EXPECT_TRUE(apply_.view().backups()->empty());
  EXPECT_EQ(announce("", "a"), RegistryCode::kOk);
  EXPECT_EQ(announce("", "a"), RegistryCode::kOk);
  EXPECT_EQ(announce("a", "b"), RegistryCode::kOk);
  EXPECT_EQ(announce("", "a"), RegistryCode::kWrongHead);
  EXPECT_EQ(checks().head, "b");
}

TEST_F(RegistryEpochs, OnlyANewCluster_IsUnused) {
  EXPECT_TRUE(reopened(RegistryWriter::Purpose::kSnapshot).is_unused());
  apply_(NoteFirstWrite{});
  EXPECT_FALSE(reopened(RegistryWriter::Purpose::kSnapshot).is_unused());
  apply_ = {};
  apply_(testing::bootstrap(1, 1, {1, 6}));
  apply_(UpdateNode{NodeId(1), testing::uuid_of(1), testing::raft_of(1), testing::api_of(1)});
  ASSERT_TRUE(apply_(RaiseClusterVersion{7}).changed);
  EXPECT_FALSE(reopened(RegistryWriter::Purpose::kSnapshot).is_unused());
}

TEST_F(RegistryEpochs, ErrorOfTheLastPoint_EndsOnlyWithALaterPoint) {
  report({{.agent_version = 7, .last_point_error = "stopping"}});
  report({{.agent_version = 7}}, now_ms_);
  EXPECT_EQ(checks().last_point_error, "stopping");
  report({{.agent_version = 7}}, ++now_ms_);
  EXPECT_EQ(checks().last_point_error, "");
}

TEST_F(RegistryEpochs, Snapshot_HasTheEpochAndTheChecks_AndABackupNoChecks) {
  apply_(PutUser{"ada", {}});
  const uint64_t digest = access_digest(apply_.view());
  apply_(RevokeKey{{std::string(64, 'a')}});
  EXPECT_NE(access_digest(apply_.view()), digest);
  apply_(BeginEpoch{"1", 5, EpochCause::kCopy, 9});
  EXPECT_EQ(reopened(RegistryWriter::Purpose::kSnapshot).epoch(), apply_.view().epoch());
  report({{.agent_version = 7, .head = "h", .gaps = {{{1, 2}}}}});
  EXPECT_EQ(*reopened(RegistryWriter::Purpose::kSnapshot).backups(), *apply_.view().backups());
  const RegistryView saved = reopened(RegistryWriter::Purpose::kBackup);
  EXPECT_EQ(saved.epoch(), apply_.view().epoch());
  EXPECT_TRUE(saved.backups()->empty());
  EXPECT_EQ(access_digest(saved), access_digest(apply_.view()));
}

TEST_F(RegistryEpochs, Commands_HaveGoldenBytes_AndNeedVersion7) {
  const std::pair<RegistryCommand, std::string> cases[] = {
      {BeginEpoch{"1", 5, EpochCause::kCopy, 9}, "013e010000003105000000010900000000000000"},
      {ReportBackup{.name = "b", .checks = {{.agent_version = 7, .epoch = "1"}}},
       "0138010000006200000000000000000000000000000000000000000000000001"
       "0700000001000000310000000000000000000000000000000000000000000000000000"},
      {NoteBackupEvent{"b", NoteBackupEvent::Type::kPointRequested},
       "013d0100000062040000000000000000010000000000000000"}};
  for (const auto& [command, hex] : cases) {
    const SharedBytes bytes = encode_command(command);
    EXPECT_EQ(absl::BytesToHexString(std::string(bytes.view())), hex);
    EXPECT_EQ(*decode_command(bytes.view()), command);
    EXPECT_EQ(version_needed(command), 7U);
  }
}

}  // namespace
}  // namespace multiraft::registry
