#include <absl/strings/escaping.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "registry/codec.h"
#include "registry/testing/commands.h"

namespace multiraft::registry {
namespace {

class RegistryBackups : public ::testing::Test {
 protected:
  void SetUp() override { apply_(testing::bootstrap()); }

  BackupRecord record() const { return apply_.view().backups()->at(0); }
  RegistryCode follow(std::optional<std::string> follower, std::string replaces = "") {
    return apply_(ReportBackup{"b", {}, std::move(follower), std::move(replaces)}).code;
  }
  std::string state(RegistryWriter::Purpose purpose = RegistryWriter::Purpose::kSnapshot) {
    RegistryWriter writer(apply_.registry.share(), purpose);
    std::string all;
    std::string piece;
    for (writer.next(1, piece); !piece.empty(); writer.next(1, piece)) all += piece;
    return all;
  }
  static std::string encoded(const RegistryCommand& command) {
    return std::string(encode_command(command).view());
  }

  testing::Applied apply_;
};

TEST_F(RegistryBackups, Report_KeepsAbsentFields_AndNeverMovesTheRestorePointBack) {
  apply_(ReportBackup{"b", "/l", {}, "", 500, 300, 1'000});
  apply_(ReportBackup{.name = "b", .now_ms = 2'000});
  apply_(ReportBackup{.name = "b", .restore_point_ms = 400, .now_ms = 3'000});
  EXPECT_EQ(record(), (BackupRecord{"b", "/l", "", 3, 3'000, 500, 300}));
  apply_(ReportBackup{"b", "/m", {}, "", 600, 0, 4'000});
  EXPECT_EQ(record(), (BackupRecord{"b", "/m", "", 4, 4'000, 600, 0}));
}

TEST_F(RegistryBackups, WithoutARestorePoint_KeepsTheTimeOfTheFirstReport) {
  apply_(ReportBackup{.name = "b", .now_ms = 1'000});
  apply_(ReportBackup{.name = "b", .now_ms = 2'000});
  EXPECT_EQ(record().reported_ms, 1'000);
}

TEST_F(RegistryBackups, Follower_ExcludesOthers_UntilItIsReplacedOrGivesUp) {
  EXPECT_EQ(follow("a"), RegistryCode::kOk);
  const BackupRecord before = record();
  EXPECT_EQ(follow("b"), RegistryCode::kConflict);
  EXPECT_EQ(follow("b", "c"), RegistryCode::kConflict);
  EXPECT_EQ(follow(""), RegistryCode::kConflict);
  EXPECT_EQ(follow(std::nullopt), RegistryCode::kConflict);
  EXPECT_EQ(record(), before);
  for (int attempt = 0; attempt < 2; ++attempt) EXPECT_EQ(follow("b", "a"), RegistryCode::kOk);
  EXPECT_EQ(follow("c", "a"), RegistryCode::kConflict);
  EXPECT_EQ(follow("", "a"), RegistryCode::kConflict);
  for (int attempt = 0; attempt < 2; ++attempt) EXPECT_EQ(follow("", "b"), RegistryCode::kOk);
  EXPECT_EQ(record().follower, "");
  EXPECT_EQ(follow("a"), RegistryCode::kOk);
}

TEST_F(RegistryBackups, ReportAndDeletion_ChangeNothingElse) {
  const auto before = apply_.registry.share();
  const std::string bytes = state();
  EXPECT_TRUE(apply_(ReportBackup{"b"}).changed);
  EXPECT_TRUE(apply_.view().equals_except_for_backups(*before));
  EXPECT_TRUE(before->backups()->empty());
  EXPECT_TRUE(apply_(DeleteBackup{"b"}).changed);
  EXPECT_EQ(apply_(DeleteBackup{"b"}).code, RegistryCode::kNotFound);
  EXPECT_EQ(state(), bytes);
  EXPECT_FALSE(RegistryReader::read(bytes)->equals_except_for_backups(*before));
  apply_(PutFeed{"f"});
  EXPECT_FALSE(apply_.view().equals_except_for_backups(*before));
}

TEST_F(RegistryBackups, BadReport_IsRefused) {
  const std::string too_long(kBackupLocationBytesMax + 1, 'l');
  for (const ReportBackup& report :
       {ReportBackup{""}, ReportBackup{"a/b"}, ReportBackup{std::string(65, 'b')},
        ReportBackup{"b", too_long}, ReportBackup{"b", "a\nb"}, ReportBackup{"b", "\xff"},
        ReportBackup{"b", {}, "a b"}, ReportBackup{"b", {}, {}, "a b"},
        ReportBackup{.name = "b", .restore_point_ms = kRestorePointLeadMsMax + 1}}) {
    EXPECT_EQ(apply_(report).code, RegistryCode::kInvalid);
  }
  EXPECT_TRUE(apply_.view().backups()->empty());
}

TEST_F(RegistryBackups, NumberOfRecords_IsLimited) {
  for (size_t i = 0; i < kBackupsMax; ++i) {
    ASSERT_TRUE(apply_(ReportBackup{std::to_string(i)}).is_ok());
  }
  EXPECT_EQ(apply_(ReportBackup{"more"}).code, RegistryCode::kExhausted);
  EXPECT_TRUE(apply_(ReportBackup{"0"}).is_ok());
}

TEST_F(RegistryBackups, UserWhoHasLostTheRole_CannotReport) {
  const CheckedCommand checked{{"ann", {}, {}, auth::Role::kBackup}, encoded(ReportBackup{"b"})};
  apply_(PutUser{"ann", {{auth::Role::kBackup}}});
  EXPECT_TRUE(apply_(checked).changed);
  apply_(PutUser{"ann", {{auth::Role::kOperator}}});
  EXPECT_EQ(apply_(checked).code, RegistryCode::kDenied);
}

TEST_F(RegistryBackups, OlderCluster_HasNeitherRecordsNorTheRole) {
  apply_ = {};
  apply_(testing::bootstrap(1, 1, {1, 4}));
  EXPECT_EQ(apply_(ReportBackup{"b"}).code, RegistryCode::kConflict);
  EXPECT_EQ(apply_(PutUser{"ann", {{auth::Role::kBackup}}}).code, RegistryCode::kConflict);
  EXPECT_TRUE(apply_(PutUser{"ann", {{auth::Role::kAdmin}}}).is_ok());
}

TEST_F(RegistryBackups, Commands_HaveTheDocumentedBytes) {
  EXPECT_EQ(absl::BytesToHexString(encoded(ReportBackup{"b", "l", "f", "r", 7, 8, 9})),
            "0138"
            "0100000062"
            "01010000006c0101000000660100000072"
            "070000000000000001080000000900000000000000");
  EXPECT_EQ(absl::BytesToHexString(encoded(DeleteBackup{"b"})), "01390100000062");
}

TEST_F(RegistryBackups, Snapshot_EndsWithTheRecords_AndABackupHasNone) {
  apply_ = {};
  apply_(testing::bootstrap(1, 1, {1, 6}));
  const size_t bytes_without = state().size();
  apply_(ReportBackup{"b", "l", "f", "", 7, 8, 9});
  EXPECT_EQ(absl::BytesToHexString(state().substr(bytes_without)),
            "0000000001000000"
            "0100000062010000006c0100000066"
            "01000000000000000900000000000000070000000000000008000000");
  EXPECT_EQ(*RegistryReader::read(state())->backups(), *apply_.view().backups());
  apply_(PutFeed{"f"});
  EXPECT_EQ(*RegistryReader::read(state())->backups(), *apply_.view().backups());
  // Older programs must report a newer format, and not a malformed user.
  apply_(PutUser{"ann", {{auth::Role::kBackup}}});
  const std::string backup = state(RegistryWriter::Purpose::kBackup);
  EXPECT_EQ(backup[0], 7);
  EXPECT_TRUE(RegistryReader::read(backup)->backups()->empty());
}

TEST_F(RegistryBackups, OtherLocation_IsRefused_EvenForAStandby) {
  const auto report = [this](const char* follower, const char* id) {
    return apply_(ReportBackup{.name = "b", .follower = follower, .progress = BackupProgress{id}})
        .code;
  };
  EXPECT_EQ(report("a", ""), RegistryCode::kOk);
  EXPECT_EQ(report("a", "id1"), RegistryCode::kOk);
  EXPECT_EQ(report("a", ""), RegistryCode::kOk);
  EXPECT_EQ(report("a", "id2"), RegistryCode::kWrongLocation);
  EXPECT_EQ(report("b", "id2"), RegistryCode::kWrongLocation);
  EXPECT_EQ(report("b", "id1"), RegistryCode::kConflict);
}

TEST_F(RegistryBackups, EventsAndReportsWithoutProgress_DoNotRenewTheTurn) {
  EXPECT_EQ(apply_(NoteBackupEvent{"b"}).code, RegistryCode::kNotFound);
  follow("a");
  EXPECT_TRUE(apply_(NoteBackupEvent{"b"}).changed);
  apply_(ReportBackup{.name = "b",
                      .follower = "a",
                      .progress = BackupProgress{.renews_turn = false, .base_requests_served = 9}});
  EXPECT_EQ(record().reports, 1u);
  EXPECT_EQ(record().details.base_requests_served, 1u) << "later requests are not served yet";
}

TEST_F(RegistryBackups, FullRestore_LeavesAPlaceholder_UntilABackupHasARestorePoint) {
  apply_(UpdateRestore{UpdateRestore::Action::kBegin, 10, 0, {ClusterId(5), 6}, {}, 1});
  apply_(UpdateRestore{UpdateRestore::Action::kFinish, 10});
  follow("a");
  ASSERT_EQ(apply_.view().backups()->size(), 2u);
  EXPECT_EQ(apply_.view().backups()->at(1).details.placeholder, BackupPlaceholder::kAfterSaved);
  apply_(ReportBackup{"b", {}, "a", "", 1});
  apply_(UpdateRestore{UpdateRestore::Action::kFinish, 10});
  EXPECT_EQ(apply_.view().backups()->size(), 1u);
}

TEST_F(RegistryBackups, ClusterOfVersion5_GetsNoDetails) {
  apply_ = {};
  apply_(testing::bootstrap(1, 1, {1, 5}));
  apply_(UpdateRestore{UpdateRestore::Action::kBegin, 10, 0, {ClusterId(5), 6}, {}, 1});
  EXPECT_TRUE(apply_(UpdateRestore{UpdateRestore::Action::kFinish, 10}).changed);
  EXPECT_EQ(apply_(ReportBackup{.name = "b", .progress = BackupProgress{}}).code,
            RegistryCode::kConflict);
  EXPECT_TRUE(apply_.view().backups()->empty());
  follow("a");
  EXPECT_EQ(apply_(NoteBackupEvent{"b"}).code, RegistryCode::kConflict);
}

TEST_F(RegistryBackups, Details_HaveTheDocumentedBytes) {
  apply_(ReportBackup{"b"});
  const size_t bytes_without = state().size();
  const ReportBackup report{
      .name = "b",
      .now_ms = 9,
      .progress = BackupProgress{
          "i", true, 1, 2, 3, BackupPeriod{4, 5}, 6, 7, {{{GroupId(8)}}}, 2, 0, "e"}};
  const NoteBackupEvent event{"b", NoteBackupEvent::Type::kVerifyFailed, "i", "m", true, 10};
  EXPECT_EQ(absl::BytesToHexString(encoded(report)),
            "01380100000062"
            "000000000000"
            "000000000000000000"
            "0900000000000000"
            "01"
            "010000006901"
            "010100000001020000000103000000"
            "0104000000000000000500000000000000"
            "010600000000000000010700000000000000"
            "0101000000080000000000000000000000000000000000000000000000"
            "020000000000000000000000"
            "01010000006500");
  EXPECT_EQ(absl::BytesToHexString(encoded(event)),
            "013d0100000062020100000069010000006d010a00000000000000");
  EXPECT_EQ(*decode_command(encoded(report)), RegistryCommand(report));
  apply_(report);
  apply_(event);
  EXPECT_EQ(absl::BytesToHexString(state().substr(bytes_without)),
            "0100000069"
            "010000000200000003000000"
            "04000000000000000600000000000000"
            "01000000000000000007000000000000000000000000000000"
            "01000000080000000000000000000000000000000900000000000000"
            "020000000900000000000000"
            "01000000650900000000000000"
            "010000000000000000000000000000000100000000000000"
            "0a00000000000000010000006d0a00000000000000"
            "000000000000000000");
  EXPECT_EQ(*RegistryReader::read(state())->backups(), *apply_.view().backups());
  apply_(PutFeed{"f"});
  EXPECT_EQ(*RegistryReader::read(state())->backups(), *apply_.view().backups());
}

TEST_F(RegistryBackups, SnapshotWithImpossibleRecords_IsRefused) {
  const std::string start = state() + encode_fields(FeedTable{});
  const BackupRecord a{"a", "", "", 1};
  const BackupRecord b{"b", "", "", 1};
  for (const BackupTable& table : {BackupTable{}, BackupTable{{"a"}}, BackupTable{{"/", "", "", 1}},
                                   BackupTable{b, a}, BackupTable{a, a}}) {
    EXPECT_FALSE(RegistryReader::read(start + encode_fields(table)));
  }
  EXPECT_TRUE(RegistryReader::read(start + encode_fields(BackupTable{a, b})));
}

}  // namespace
}  // namespace multiraft::registry
