// The agent's own verification: its pace, its progress, and reading a location in steps.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <boost/algorithm/hex.hpp>

#include "backup/agent/scrub_planner.h"
#include "backup/agent/test_location.h"
#include "backup/agent/verify.h"
#include "base/prng.h"
#include "env/sim/sim_environment.h"

namespace multiraft::agent {
namespace {

constexpr uint64_t kScrubDayMs = 86'400'000;

TEST(ScrubProgress, HasItsGoldenBytes) {
  const ScrubProgress progress{"i", {1, 2}, {3, 4}, {5, 6, 7}, 8, {9, 10, 11}};
  const std::string bytes = boost::algorithm::unhex<std::string>(
      "4d524d545343524201000000"
      "0100000069"
      "01000000000000000200000000000000"
      "03000000000000000400000000000000"
      "0500000000000000060000000700000000000000"
      "0800000000000000"
      "09000000000000000a0000000b00000000000000");
  EXPECT_EQ(encode(progress), bytes);
  EXPECT_EQ(*decode_scrub_progress(bytes), progress);
  EXPECT_EQ(decode_scrub_progress(bytes + "x").status().code(), StatusCode::kCorruption);
}

TEST(ScrubProgress, OnlyTheNewestIntactFileOfThisLocation_Counts) {
  storage::MemoryStorage storage;
  ASSERT_TRUE(write_scrub_progress(storage, {"a", {2'000, 1}}, 9).is_ok());
  const ScrubProgress newest{"a", {1'000, 1}};
  ASSERT_TRUE(write_scrub_progress(storage, newest, 1).is_ok());
  ASSERT_EQ(storage.files().size(), 1);
  EXPECT_EQ(*read_scrub_progress(storage, "a"), newest);
  EXPECT_EQ(*read_scrub_progress(storage, "b"), ScrubProgress{"b"});
  storage.put(storage.files().begin()->first, "damaged");
  EXPECT_EQ(*read_scrub_progress(storage, "a"), ScrubProgress{"a"});
}

class ScrubPlanning : public testing::Test {
 protected:
  Report report() const {
    Report described;
    planner.describe(described);
    return described;
  }

  FollowOptions options;
  ScrubPlanner planner{options};
};

TEST_F(ScrubPlanning, TheFirstPass_BeginsAtOnce_AndTheNextAfterTheInterval) {
  planner.start({}, {}, 1'000);
  EXPECT_EQ(planner.rest_ns(1'000), 0);
  planner.begin_pass({}, {}, 1'000);
  EXPECT_EQ(report().scrubbed_ms, std::nullopt);
  planner.end_pass(5'000);
  EXPECT_EQ(report().scrubbed_ms, 1'000);
  EXPECT_GT(planner.rest_ns(kScrubDayMs), 0);
  EXPECT_EQ(planner.rest_ns(kScrubDayMs + 1'000), 0);
}

TEST_F(ScrubPlanning, APassFromTheFuture_PostponesNothing) {
  planner.start({"i", {9 * kScrubDayMs, 1}}, {}, 9 * kScrubDayMs);
  EXPECT_EQ(planner.rest_ns(kScrubDayMs), 0);
}

TEST_F(ScrubPlanning, ThePromise_GrowsWithTheTimeThatTheRateDemands) {
  EXPECT_EQ(report().verify_max_age_seconds, 2 * 86'400 + 300);
  planner.expect(1'000 * options.verify_bytes_per_second);
  EXPECT_EQ(report().verify_max_age_seconds, 2 * 86'400 + 300 + 3 * 1'000);
}

TEST_F(ScrubPlanning, KnownDamage_IsNoNews_AndOnlyALaterPassClearsIt) {
  planner.start({"i", {}, {5'000, 0}}, {}, 6'000);
  EXPECT_FALSE(planner.has_news(false, {}));
  EXPECT_TRUE(planner.has_news(true, {}));
  EXPECT_FALSE(planner.has_news(true, {.verified_ms = 4'000, .verify_error = "x"}));
  EXPECT_TRUE(planner.has_news(false, {.verified_ms = 4'000, .verify_error = "x"}));
  EXPECT_FALSE(planner.has_news(false, {.verified_ms = 5'500, .verify_error = "x"}));
}

// OpenZFS issue 9393 and bcachefs issue 1085: a scrub began again after each restart.
TEST(ScrubPlanner, AnyRestarts_KeepToTheRate_AndStillFinishAPass) {
  const FollowOptions options;
  constexpr uint64_t kFiles = 2'000;
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Prng random(seed);
    ScrubProgress stored;
    for (int agents = 0; stored.complete.began_ms == 0; ++agents) {
      ASSERT_LT(agents, 200);
      ScrubPlanner planner(options);
      env::MonotonicTime now;
      planner.start(stored, now, 1'000);
      if (planner.state() == ScrubPlanner::State::kResting) planner.begin_pass({}, now, 1'000);
      const auto killed_ns = static_cast<int64_t>(random.between(3, 30)) * env::kSecond;
      uint64_t bytes = 0;
      while (now.ns < killed_ns && planner.progress().files < kFiles) {
        const uint64_t file_bytes = random.between(1, 4 << 20);
        bytes += file_bytes;
        now = now + planner.note_read(file_bytes, now);
        if (planner.advance({}, planner.progress().files + 1, now)) stored = planner.progress();
      }
      const auto allowed_ms = static_cast<uint64_t>(now.ns / env::kMillisecond) + 101;
      EXPECT_LE(bytes, allowed_ms * options.verify_bytes_per_second / 1'000);
      if (planner.progress().files < kFiles) continue;
      planner.end_pass(2'000);
      stored = planner.progress();
    }
  }
}

class VerifyInSteps : public testing::Test {
 protected:
  VerifyInSteps() {
    points.push_back(location.add_base(1'000, {}, {{"a", test_row(1, "v")}}, {"m"}));
    for (uint64_t i = 1; i <= 3; ++i) {
      points.push_back(location.add_changes(points.back(), 1'000 + i, {{"k", test_row(i, "v")}}));
    }
  }

  std::optional<Finding> read(const std::string& directory, uint64_t skipped) {
    done.clear();
    return *verify_directory(location.storage, location.catalog(), directory, skipped,
                             [this](uint64_t files) {
                               done.push_back(files);
                               return Status::ok();
                             });
  }
  void truncate(const std::string& path) {
    const std::string bytes = location.storage.files().at(path);
    location.storage.put(path, bytes.substr(0, bytes.size() - 1));
  }
  std::string segment() const { return segment_directory(points[0].segment); }

  TestLocation location;
  std::vector<Point> points;
  std::vector<uint64_t> done;
};

TEST_F(VerifyInSteps, AnArchive_IsContinuedAfterTheFilesThatAreDone) {
  const std::string base = location.base_of.at(points[0].segment);
  truncate(base + "/range-1");
  EXPECT_EQ(read(base, 0)->path, base + "/range-1");
  EXPECT_FALSE(read(base, 1).has_value());
  EXPECT_THAT(done, testing::ElementsAre(2));
}

TEST_F(VerifyInSteps, AFileThatDoesNotContinueTheSkippedOne_IsFound) {
  EXPECT_FALSE(read(segment(), 2).has_value());
  const ChangeFileHeader foreign{points[3], position_checksum("elsewhere"), "end"};
  ASSERT_TRUE(write_change_file(location.storage, foreign, no_spans, [](ChangeSink) {
                return Status();
              }).is_ok());
  EXPECT_EQ(read(segment(), 2)->path, points[3].path());
}

TEST_F(VerifyInSteps, AFinding_IsMarked_AndThenKnownToEachCatalog) {
  truncate(points[2].path());
  const Finding finding = *read(segment(), 0);
  EXPECT_THAT(done, testing::ElementsAre(1));
  env::SimEnvironment env;
  ASSERT_TRUE(settle_findings(env, location.storage, {finding}).is_ok());
  ASSERT_EQ(location.catalog().problems().size(), 1);
  EXPECT_EQ(location.catalog().problems()[0].message(), finding.problem.message());
  EXPECT_FALSE(read(segment(), 0).has_value());
}

TEST_F(VerifyInSteps, AnOutage_IsNoFinding) {
  const Catalog catalog = location.catalog();
  location.storage.set_hook([](storage::MemoryStorage::Call, const std::string&) {
    return Status(StatusCode::kUnavailable, "down");
  });
  const auto result =
      verify_directory(location.storage, catalog, segment(), 0, [](uint64_t) { return Status(); });
  EXPECT_EQ(result.status().code(), StatusCode::kUnavailable);
}

}  // namespace
}  // namespace multiraft::agent
