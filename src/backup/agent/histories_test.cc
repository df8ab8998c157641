// Copies and rewinds of a cluster, as its location and its record show them.

#include "backup/agent/histories.h"

#include <gmock/gmock.h>

#include <boost/algorithm/hex.hpp>

#include "backup/agent/location_copies.h"
#include "backup/agent/point_choice.h"
#include "backup/agent/test_location.h"

namespace multiraft::agent {
namespace {

using testing::HasSubstr;

constexpr const char* kSecondEpoch = "2-0a1b2c3d";

/// What a cluster knows. To copy or rewind the cluster, copy this.
struct Knowledge {
  std::string epoch = backup::kFirstEpoch;
  Head head{};
  Point last{};
  std::vector<Mark> rivals{};
  uint64_t began_ms = 3'000;
  uint64_t now_ms = 100'000;
};

class Histories : public testing::Test {
 protected:
  Histories() {
    location.has_sequences = true;
    adopt(backup::kFirstEpoch);
  }

  void adopt(const std::string& epoch) {
    identity.epoch = epoch;
    location.storage.put(kIdentityFile, encode(identity));
  }
  Point label(Knowledge& cluster, const Point& point) {
    SegmentStart start = *decode_start(location.storage.files().at(point.path()));
    start.lineage = {cluster.epoch, identity.epoch, identity.id, cluster.head, cluster.rivals};
    location.storage.put(point.path(), encode(start));
    cluster.head = *cluster.head.with(point);
    return cluster.last = point;
  }
  Point base(Knowledge& cluster, uint64_t time_ms) {
    return label(cluster, location.add_base(time_ms));
  }
  Point restart(Knowledge& cluster) {
    return label(cluster, location.add_segment(cluster.last.time_ms + 1, cluster.last));
  }
  Point save(Knowledge& cluster, uint64_t time_ms) {
    cluster.last = location.add_changes(cluster.last, time_ms);
    cluster.head = *cluster.head.with(cluster.last);
    return cluster.last;
  }
  Knowledge running() {
    Knowledge cluster;
    base(cluster, 1'000);
    save(cluster, 2'000);
    return cluster;
  }

  Segments segments() { return *load_segments(location.storage, identity.epoch); }
  static Record record_of(const Knowledge& cluster) {
    return {.location_id = "id",
            .now_ms = cluster.now_ms,
            .cluster_epoch = cluster.epoch,
            .cluster_epoch_began_ms = cluster.began_ms,
            .head = cluster.head.text()};
  }
  Succession judge(const Record& record, const std::string& adopt_epoch = "") {
    return judge_succession(segments(), identity, record, adopt_epoch);
  }
  Succession judge(const Knowledge& cluster, const std::string& adopt_epoch = "") {
    return judge(record_of(cluster), adopt_epoch);
  }
  Rivalry rivalry(const Knowledge& cluster, bool is_uninterrupted) {
    return judge_rivalry(
        segments(), {{cluster.epoch, identity.epoch, identity.id, cluster.head, cluster.rivals},
                     cluster.last.segment.nonce,
                     is_uninterrupted});
  }
  Result<RestorePlan> plan(std::optional<uint64_t> at_ms, const std::string& epoch = "") {
    Catalog catalog = location.catalog();
    if (!epoch.empty()) MR_RETURN_IF_ERROR(catalog.select(epoch));
    std::optional<Moment> moment;
    if (at_ms) moment = Moment{Moment::Form::kAbsolute, *at_ms};
    return plan_at(catalog, moment, 0);
  }

  TestLocation location;
  Identity identity{ClusterId(5), "backup-1", "id"};
};

TEST(Head, HasOneText_WhichFitsIntoTheRecord) {
  const Head head{4, {{5, 0xa1b2c3d, 0x11f}, {9, 7, 0}}};
  EXPECT_EQ(head.text(), "4:5.a1b2c3d.11f:9.7.0");
  EXPECT_EQ(Head::parse(head.text()), head);
  for (const char* text : {"", "4:", "4:5.a", "04", "4.5.6.7", "4:5.100000000.0", "0x4"}) {
    EXPECT_FALSE(Head::parse(text)) << text;
  }
  const Head longest{INT64_MAX,
                     std::vector<Mark>(Head::kMarksMax, {INT64_MAX, ~0U, 9'999'999'999})};
  EXPECT_LE(longest.text().size(), 256);
}

TEST(Head, KeepsKnowingOldSegments_ButAddsNothingToThem) {
  Head head;
  for (uint32_t i = 1; i <= 20; ++i) head = *head.with({{0, i, i}})->with({{0, i, i}, 1});
  for (uint32_t i = 1; i <= 20; ++i) EXPECT_TRUE(head.knows({{0, i, i}, 1})) << i;
  EXPECT_FALSE(head.knows({{0, 20, 20}, 2}));
  EXPECT_FALSE(head.knows({{0, 99, 20}, 0}));
  EXPECT_FALSE(head.with({{0, 19, 19}, 2}));
}

TEST(Layout, EpochsHaveTheirGoldenBytes) {
  const Identity identity{ClusterId(5), "b", "i", kSecondEpoch};
  const std::string identity_bytes = boost::algorithm::unhex<std::string>(
      "4d524d54434f4e5403000000"
      "0500000000000000"
      "0100000062"
      "0100000069"
      "0a000000322d3061316232633364");
  EXPECT_EQ(encode(identity), identity_bytes);
  EXPECT_EQ(*decode_identity(identity_bytes), identity);

  SegmentStart start{ClusterId(5), {4, 1, 3}, "p", std::nullopt, RunId{8, 4, 2}, 10, 11};
  std::string start_bytes = encode(start);
  start_bytes[8] = 3;
  start_bytes += boost::algorithm::unhex<std::string>(
      "0a000000322d3061316232633364"
      "0100000031"
      "0100000069"
      "0600000000000000"
      "01000000"
      "0700000000000000080000000900000000000000"
      "01000000"
      "0a000000000000000b0000000000000000000000");
  start.lineage = {kSecondEpoch, "1", "i", {6, {{7, 8, 9}}}, {{10, 11, 0}}};
  EXPECT_EQ(encode(start), start_bytes);
  EXPECT_EQ(*decode_start(start_bytes), start);
  start.lineage->epoch = "second";
  EXPECT_EQ(decode_start(encode(start)).status().code(), StatusCode::kCorruption);

  const backup::Archive archive{
      .cluster = ClusterId(5), .files = {}, .is_packed = true, .epoch = kSecondEpoch};
  EXPECT_THAT(backup::encode(archive),
              testing::StartsWith("multiraft backup 2 epoch\ncluster 5\nepoch 2-0a1b2c3d\ntaken"));
  EXPECT_EQ(*backup::decode_archive(backup::encode(archive)), archive);
}

// litestream#781: a database that was behind its replica continued there, and lost writes.
TEST_F(Histories, ARewoundCluster_HasDiverged_EvenWithTheOption) {
  Knowledge cluster = running();
  const Knowledge snapshot = cluster;
  EXPECT_EQ(judge(snapshot), Succession::kContinue);
  save(cluster, 3'000);
  EXPECT_EQ(judge(cluster), Succession::kContinue);
  EXPECT_EQ(judge(snapshot), Succession::kDiverged);
  EXPECT_EQ(judge(snapshot, backup::kFirstEpoch), Succession::kDiverged);
}

TEST_F(Histories, Crashes_AndFilesThatArriveLate_AreOneHistory) {
  Knowledge cluster = running();
  // An agent announces a file, and is replaced before it has written it.
  const Point stalled = cluster.last;
  cluster.head = *cluster.head.with({stalled.segment, stalled.number + 1});
  // Others are killed between their announcements and their files.
  for (uint32_t i = 0; i < 3; ++i) cluster.head = *cluster.head.with({{0, 100 + i, 3}});
  EXPECT_EQ(judge(cluster), Succession::kContinue);
  restart(cluster);
  save(cluster, 4'000);
  location.add_changes(stalled, 3'000);
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(judge(cluster), Succession::kContinue);
    EXPECT_FALSE(rivalry(cluster, false).has_lost);
    EXPECT_EQ(location.catalog().histories().size(), 1);
    restart(cluster);
  }
}

TEST_F(Histories, SegmentsOf0_5_0_AreNeverUnknown) {
  const Point old = location.add_changes(location.add_base(1'000), 2'000);
  Record record{.location_id = "id", .cluster_epoch = backup::kFirstEpoch};
  EXPECT_EQ(judge(record), Succession::kContinue);
  record.head = Head{old.segment.sequence}.text();
  location.add_changes(location.add_segment(2'001, old), 3'000);
  EXPECT_EQ(judge(record), Succession::kContinue);
  EXPECT_EQ(location.catalog().tip()->time_ms, 3'000);
  record.cluster_epoch = kSecondEpoch;
  record.cluster_epoch_began_ms = 4'000;
  EXPECT_EQ(judge(record), Succession::kOtherEpoch);
}

TEST_F(Histories, AForgottenBackup_NeedsTheOption_ButBeginsNoEpoch) {
  running();
  Record record{.cluster_epoch = backup::kFirstEpoch};
  EXPECT_EQ(judge(record), Succession::kUnrecorded);
  EXPECT_EQ(judge(record, backup::kFirstEpoch), Succession::kContinue);
  record.location_id = "id";
  EXPECT_EQ(judge(record, backup::kFirstEpoch), Succession::kDiverged);
}

TEST_F(Histories, ACopyOfTheLocation_IsNotJudgedByWhatItHasInherited) {
  running();
  identity.id = "copy";
  EXPECT_EQ(judge(Record{.cluster_epoch = backup::kFirstEpoch}), Succession::kContinue);
}

TEST_F(Histories, AFullRestore_ContinuesTheHistory_OnlyOfTheClusterThatWroteIt) {
  Knowledge cluster = running();
  Knowledge snapshot = cluster;
  save(cluster, 3'000);
  const auto restored = [](Knowledge& each) {
    each.epoch = kSecondEpoch;
    Record record = record_of(each);
    record.cluster_epoch_parent = backup::kFirstEpoch;
    record.is_epoch_of_restore = true;
    return record;
  };
  EXPECT_EQ(judge(restored(snapshot)), Succession::kOtherEpoch);
  EXPECT_EQ(judge(restored(cluster)), Succession::kContinue);
  restart(cluster);
  save(cluster, 4'000);
  EXPECT_EQ(judge(cluster), Succession::kContinue);
  EXPECT_EQ(plan(3'000)->epoch, backup::kFirstEpoch);
  EXPECT_EQ(plan(std::nullopt)->epoch, kSecondEpoch);
}

// pgbackrest#1616: a test restore archived a timeline, which later restores then followed.
TEST_F(Histories, AnAdoptedEpoch_BeginsWithABase_AndOlderPointsNeedTheirEpoch) {
  Knowledge cluster = running();
  const RunId old_set = location.add_groups(2'100, 2'200);
  cluster.epoch = kSecondEpoch;
  EXPECT_EQ(judge(cluster), Succession::kOtherEpoch);
  EXPECT_EQ(judge(cluster, backup::kFirstEpoch), Succession::kOtherEpoch);
  EXPECT_EQ(judge(cluster, kSecondEpoch), Succession::kAdopt);
  adopt(kSecondEpoch);
  EXPECT_FALSE(location.catalog().tip());
  EXPECT_THAT(plan(std::nullopt).status().message(), HasSubstr("--epoch 1 for"));
  base(cluster, 5'000);
  const RunId late_set = location.add_groups(5'100, 5'200);
  save(cluster, 6'000);
  EXPECT_EQ(plan(std::nullopt)->point.time_ms, 6'000);
  EXPECT_FALSE(plan(std::nullopt)->groups);
  EXPECT_EQ(plan(2'500).status().code(), StatusCode::kConflict);
  EXPECT_EQ(plan(2'500, backup::kFirstEpoch)->groups, old_set);
  EXPECT_EQ(plan(std::nullopt, backup::kFirstEpoch)->groups, late_set);
  EXPECT_EQ(plan(2'500, "3-00000000").status().code(), StatusCode::kNotFound);
  EXPECT_EQ(judge(Knowledge{.head = cluster.head}), Succession::kDisplaced);
}

TEST_F(Histories, ACopy_CannotAdoptTheLocation_OfAnOriginalThatHasOutlivedIt) {
  Knowledge original = running();
  Knowledge copy = original;
  copy.epoch = kSecondEpoch;
  copy.now_ms = 4'000;
  EXPECT_EQ(judge(copy, kSecondEpoch), Succession::kUndecided);
  save(original, 9'000);
  EXPECT_EQ(judge(copy), Succession::kOutlived);
  EXPECT_EQ(judge(copy, kSecondEpoch), Succession::kOutlived);
}

TEST_F(Histories, AnOriginal_ThatWasDisplacedWhileItRan_IsOffered_AndCanReturn) {
  Knowledge original = running();
  Knowledge copy = original;
  copy.epoch = kSecondEpoch;
  adopt(kSecondEpoch);
  base(copy, 4'000);
  adopt(backup::kFirstEpoch);
  save(original, 6'000);
  adopt(kSecondEpoch);
  save(copy, 9'000);
  EXPECT_THAT(plan(std::nullopt).status().message(), HasSubstr("--epoch 1 for"));
  EXPECT_EQ(judge(original), Succession::kDisplaced);
  EXPECT_EQ(judge(original, backup::kFirstEpoch), Succession::kAdopt);
  adopt(backup::kFirstEpoch);
  EXPECT_EQ(judge(copy, kSecondEpoch), Succession::kOutlived);
}

// pgbackrest#420: two primaries archived into one repository.
TEST_F(Histories, ACopyThatBeginsBesideARunningAgent_Loses) {
  Knowledge production = running();
  Knowledge staging = production;
  const Point intruder = restart(staging);
  save(staging, 3'000);
  EXPECT_FALSE(rivalry(production, /*is_uninterrupted=*/true).has_lost);
  EXPECT_TRUE(rivalry(production, /*is_uninterrupted=*/false).has_lost);
  save(production, 2'900);
  EXPECT_TRUE(rivalry(staging, true).has_lost);
  EXPECT_EQ(judge(staging), Succession::kDiverged);
  EXPECT_EQ(judge(production), Succession::kContinue);
  EXPECT_EQ(plan(std::nullopt).status().code(), StatusCode::kConflict);
  const Point newest = save(production, 4'000);
  EXPECT_EQ(plan(std::nullopt)->point, newest);
  EXPECT_EQ(location.catalog().tip(), newest);
  EXPECT_EQ(plan(3'500).status().code(), StatusCode::kConflict);
  EXPECT_EQ(plan(3'500, location.catalog().histories().back().name)->point.segment,
            intruder.segment);

  // The verdict outlasts the segment that has proved it.
  production.rivals = rivalry(production, false).rivals;
  const Point later = base(production, 9'000);
  ASSERT_TRUE(location.storage.remove_tree(segment_directory(newest.segment)));
  EXPECT_TRUE(segments().at(intruder.segment).is_fork);
  EXPECT_EQ(plan(std::nullopt)->point, later);
}

TEST_F(Histories, OfTwoCopiesThatBeginAtOnce_ExactlyOneContinues) {
  Knowledge first = running();
  Knowledge second = first;
  restart(first);
  restart(second);
  EXPECT_FALSE(rivalry(first, false).has_lost);
  save(second, 3'000);
  save(first, 3'100);
  for (const bool is_uninterrupted : {false, true}) {
    EXPECT_FALSE(rivalry(first, is_uninterrupted).has_lost);
    EXPECT_TRUE(rivalry(second, is_uninterrupted).has_lost);
  }
}

// litestream#631: a restore took the wrong generation.
TEST_F(Histories, AForkOf0_5_0_IsNoClockJump_AndIsNotChosenSilently) {
  Point production = location.add_changes(location.add_base(1'000), 2'000);
  const Point shared = production;
  location.add_segment(2'001, shared);
  const Point staging = location.add_changes(location.add_base(5'000), 9'000);
  for (uint64_t time_ms = 7'000; time_ms < 40'000; time_ms += 5'000) {
    production = location.add_changes(production, time_ms);
  }
  const std::vector<History> histories = location.catalog().histories();
  ASSERT_EQ(histories.size(), 2);
  EXPECT_EQ(plan(2'000)->point, shared);
  EXPECT_THAT(plan(std::nullopt).status().message(), HasSubstr("--epoch 1-fork-"));
  EXPECT_EQ(plan(std::nullopt, backup::kFirstEpoch)->point, production);
  EXPECT_EQ(plan(std::nullopt, histories[1].name)->point, staging);
  // Nobody knows which of them the agent follows, so it begins with a base.
  EXPECT_FALSE(location.catalog().tip());
  const Point settled = location.add_base(50'000);
  EXPECT_EQ(plan(std::nullopt)->point, settled);
}

TEST_F(Histories, ALocationIsBehind_OnlyIfItLacksTheNewestRecordedPoint) {
  running();
  const auto is_behind_of = [&](uint64_t newest_ms) {
    return *is_behind(location.storage, {.period = {1'000, newest_ms}});
  };
  for (const uint64_t newest_ms : {0U, 1'000U, 1'500U, 2'000U}) {
    EXPECT_FALSE(is_behind_of(newest_ms)) << newest_ms;
  }
  EXPECT_TRUE(is_behind_of(2'001));
}

}  // namespace
}  // namespace multiraft::agent
