// What both engines report about saved rows and remembered requests.

#include <gtest/gtest.h>

#include <atomic>
#include <string>
#include <vector>

#include "base/prng.h"
#include "kv/pins/merge_limits.h"
#include "kv/pins/pin_command.h"
#include "kv/request_retention.h"
#include "kv/testing/keyspace_ranges.h"

namespace multiraft::kv {
namespace {

constexpr WallTime kFirstWrite(1'000'000);

class FootprintTest : public ::testing::TestWithParam<testing::EngineKind> {
 protected:
  Footprint footprint(std::string_view key = "") { return *ranges_[key].reader()->footprint(); }
  WallTime oldest(std::string_view key = "") {
    return ranges_[key].reader()->oldest_request()->time;
  }

  /// A transaction that returns the value of the key.
  Outcome read_once(std::string_view key, std::string_view token, WallTime first, WallTime now) {
    const Transaction reads{{}, {{Operation::Kind::kGet, key}}, {}, token};
    return ranges_.run(key, with_stamp(encode_transaction(reads), {first}), now);
  }

  testing::KeyspaceRanges ranges_{GetParam()};
};

TEST_P(FootprintTest, SavedRows_CountBeforeTheyAreFlushed) {
  ranges_.run("k", encode_put("k", std::string(100'000, 'v')));
  ranges_.run("k", encode_pin_command({PinCommand::Action::kAdd, {.id = 1}}));
  EXPECT_EQ(footprint().history_bytes, 0U);
  ranges_.run("k", encode_delete("k"));
  EXPECT_GE(footprint().history_bytes, 100'000U);
  EXPECT_EQ(footprint().data_bytes, *ranges_[""].reader()->approximate_bytes());
}

TEST_P(FootprintTest, FrozenRange_StillShowsItsSavedRows) {
  ranges_.split("m");
  ranges_.run("z", encode_put("z", std::string(1'000, 'v')));
  ranges_.run("z", encode_pin_command({PinCommand::Action::kAdd, {.id = 1, .start = "m"}}));
  ranges_.run("z", encode_delete("z"));
  const MergeStep step{ranges_.id_of(""), ranges_.id_of("z"), 2, 2};
  ASSERT_EQ(ranges_.run("z", encode_merge_step(CommandKind::kFreeze, step)).code,
            ResultCode::kApplied);
  EXPECT_GT(ranges_["z"].reader()->inspect_history("")->kept_bytes, 1'000U);
}

TEST_P(FootprintTest, Responses_CountUntilASweepForgetsThemBehindTheHorizon) {
  EXPECT_FALSE(oldest());
  ranges_.run("k", encode_put("k", std::string(100'000, 'v')));
  read_once("k", "first", kFirstWrite, kFirstWrite);
  read_once("k", "second", kFirstWrite + 9'000, kFirstWrite + 9'000);
  EXPECT_GE(footprint().request_bytes, 200'000U);
  ranges_.restart();
  EXPECT_EQ(oldest(), kFirstWrite);

  const WallTime due = kFirstWrite + request_retention_ms();
  EXPECT_EQ(ranges_.run("", encode_sweep(""), due).code, ResultCode::kEnded);
  EXPECT_EQ(oldest(), kFirstWrite + 9'000);
  EXPECT_EQ(read_once("k", "first", kFirstWrite, due).code, ResultCode::kForgotten);
  EXPECT_TRUE(read_once("k", "second", kFirstWrite + 9'000, due).replayed);

  ranges_.run("", encode_sweep(""), due + 9'000);
  EXPECT_FALSE(oldest());
  EXPECT_LT(footprint().request_bytes, 100U);
  EXPECT_EQ(read_once("k", "second", kFirstWrite + 9'000, due + 9'000).code,
            ResultCode::kForgotten);
}

TEST_P(FootprintTest, OldestRequest_IsFoundWithoutAnIndex) {
  read_once("z", "first", kFirstWrite, kFirstWrite);
  read_once("a", "second", kFirstWrite + 5, kFirstWrite + 5);
  ranges_.move("");
  EXPECT_EQ(oldest(), kFirstWrite);
  ranges_.split("m");
  ranges_.split("x");
  EXPECT_EQ(oldest("a"), kFirstWrite + 5);
  EXPECT_FALSE(oldest("m")) << "the horizon is no request";
  EXPECT_EQ(oldest("z"), kFirstWrite);
  ranges_.merge("x");
  ranges_.merge("m");
  EXPECT_EQ(oldest(), kFirstWrite);
}

INSTANTIATE_TEST_SUITE_P(Engines, FootprintTest,
                         ::testing::Values(testing::EngineKind::kMemory,
                                           testing::EngineKind::kRocks));

TEST(SweptResponses, WithoutFurtherWrites_LeaveTheDisk) {
  testing::KeyspaceRanges ranges(testing::EngineKind::kRocks);
  Prng random(1);
  std::string value(200'000, 'v');
  for (char& byte : value) byte = static_cast<char>(random.between(0, 255));
  ranges.run("k", encode_put("k", value));
  for (int i = 0; i < 20; ++i) {
    const std::string token = std::to_string(i);
    ranges.run("k", encode_transaction({{}, {{Operation::Kind::kGet, "k"}}, {}, token}),
               kFirstWrite);
  }
  ASSERT_TRUE(ranges.engine->flush().is_ok());
  ASSERT_GT(ranges.engine->stats().disk_bytes, 20 * value.size());

  ranges.run("", encode_sweep(""), kFirstWrite + request_retention_ms());
  // The collector leaves forgotten requests alone for ten minutes, which are 300 calls.
  std::atomic<bool> cancelled = false;
  for (int call = 0; call < 330; ++call) ranges.engine->reclaim(/*urgent=*/false, cancelled);
  EXPECT_LT(ranges.engine->stats().disk_bytes, 2 * value.size());
}

TEST(MergeLimits, SavedRows_MayBeAQuarterOfTheLimit) {
  EXPECT_EQ(merge_percent_of_history(0, 1), 0U);
  EXPECT_EQ(merge_percent_of_history(1'000, 4'000), 100U);
  EXPECT_EQ(merge_percent_of_history(1'001, 4'000), 101U);
  EXPECT_EQ(merge_percent_of_history(uint64_t{1} << 40, UINT64_MAX), 1U);
  EXPECT_EQ(merge_percent_of_history(uint64_t{1} << 40, 1), kMergePercentMax);
}

TEST(MergeLimits, Snapshots_CountOnceForTheRangeAndForTheirOwner) {
  std::vector<Pin> parts;
  for (uint64_t id = 1; id <= kSnapshotsPerOwnerMax; ++id) {
    parts.push_back({Pin::Kind::kSnapshot, id, 9, {}, {}, "a", "b"});
    parts.push_back({Pin::Kind::kSnapshot, id, 9, {}, {}, "b", "c"});
  }
  EXPECT_EQ(merge_percent_of_pins(parts), 100U);
  parts.push_back({Pin::Kind::kSnapshot, 99, 9});
  EXPECT_GT(merge_percent_of_pins(parts), 100U);

  parts.clear();
  while (parts.size() < kSnapshotsMax) parts.push_back({Pin::Kind::kSnapshot, parts.size() + 1});
  EXPECT_EQ(merge_percent_of_pins(parts), 100U);
  parts.push_back({Pin::Kind::kSnapshot, 99});
  EXPECT_GT(merge_percent_of_pins(parts), 100U);
}

}  // namespace
}  // namespace multiraft::kv
