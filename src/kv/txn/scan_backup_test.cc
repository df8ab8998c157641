#include "kv/txn/scan_backup.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "kv/pins/pin_command.h"
#include "kv/stored_value.h"
#include "kv/testing/keyspace_ranges.h"
#include "kv/txn/backup_reader.h"

namespace multiraft::kv {
namespace {

class ScanBackupTest : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  static constexpr uint64_t kSnapshot = 7;
  using Values = std::map<std::string, std::string>;

  ScanBackupTest() {
    for (const char* key : {"a", "b", "x"}) ranges_.run(key, encode_put(key, "old"));
    Pin pin{.kind = Pin::Kind::kOpenSnapshot, .id = kSnapshot, .expires_at = WallTime(9'000'000)};
    pin.revision = ranges_.run("", encode_pin_command({PinCommand::Action::kAdd, pin})).revision;
    pin.kind = Pin::Kind::kSnapshot;
    EXPECT_EQ(ranges_.run("", encode_pin_command({PinCommand::Action::kAdvance, pin})).code,
              ResultCode::kApplied);
    ranges_.run("a", encode_delete("a"));
    for (const char* key : {"c", "x"}) ranges_.run(key, encode_put(key, "new"));
  }

  Result<std::unique_ptr<SnapshotReader>> open(std::string_view key, uint64_t id = kSnapshot) {
    const KvStateMachine& range = ranges_[key];
    return backup_at_snapshot(range.reader(), id, range.applied_index(), range.applied_term());
  }
  /// Also checks that the backup has nothing of pins.
  static Values values_in(SnapshotReader& backup) {
    Values values;
    SnapshotDecoder decoder(backup.applied_index(), backup.applied_term());
    const SnapshotDecoder::Sink keep = [&values](const Record& record) {
      EXPECT_EQ(record.space, Space::kData);
      values.emplace(record.key, decode_stored(record.stored)->value);
      return Status::ok();
    };
    for (const auto& chunk : testing::chunks_of(backup, 1)) {
      EXPECT_TRUE(decoder.append(chunk, keep).is_ok());
    }
    EXPECT_TRUE(decoder.finish().is_ok());
    EXPECT_TRUE(decoder.descriptor().pins.empty());
    EXPECT_FALSE(decoder.descriptor().saved_through);
    return values;
  }

  testing::KeyspaceRanges ranges_{GetParam()};
};

TEST_P(ScanBackupTest, AtASnapshot_HasItsValues_AlsoAfterASplit) {
  EXPECT_EQ(values_in(**open("")), (Values{{"a", "old"}, {"b", "old"}, {"x", "old"}}));
  ranges_.split("c");
  ranges_.split("d");
  EXPECT_EQ(values_in(**open("c")), Values());
  EXPECT_EQ(values_in(**open("x")), (Values{{"x", "old"}}));
}

TEST_P(ScanBackupTest, WithoutASnapshot_HasNoPinsAndNoSavedRows) {
  EXPECT_EQ(values_in(*without_transactions(std::move(*ranges_[""].snapshot()))),
            (Values{{"b", "old"}, {"c", "new"}, {"x", "new"}}));
}

TEST_P(ScanBackupTest, UnknownSnapshot_IsRefused) {
  EXPECT_TRUE(is_pin_missing(open("", kSnapshot + 1).status()));
}

TEST_P(ScanBackupTest, SplitDuringTheBackup_FailsIt) {
  const auto backup = open("");
  std::string chunk;
  ASSERT_TRUE((*backup)->next(1, chunk).is_ok());
  ranges_.split("m");
  EXPECT_FALSE((*backup)->next(1, chunk).is_ok());
}

INSTANTIATE_TEST_SUITE_P(Engines, ScanBackupTest,
                         ::testing::Values(testing::EngineKind::kMemory,
                                           testing::EngineKind::kRocks));

}  // namespace
}  // namespace multiraft::kv
