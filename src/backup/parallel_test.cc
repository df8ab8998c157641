// The bookkeeping of backups and restores that work on several ranges at once.

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <latch>
#include <random>
#include <set>

#include "backup/key_cover.h"
#include "backup/low_water_mark.h"
#include "backup/workers.h"
#include "env/posix/posix_env.h"

namespace multiraft::backup {
namespace {

using Position = LowWaterMark::Position;

TEST(KeyCover, AfterASplit_HasAGap) {
  KeyCover cover;
  EXPECT_FALSE(cover.covers({}));
  EXPECT_TRUE(cover.add({{"", "c"}, GroupId(1)}).empty());
  EXPECT_TRUE(cover.add({{"m", ""}, GroupId(2)}).empty());
  EXPECT_FALSE(cover.covers({}));
  EXPECT_FALSE(cover.covers({"c", "d"}));
  EXPECT_TRUE(cover.covers({"a", "c"}));
  EXPECT_TRUE(cover.covers({"x", ""}));
  EXPECT_TRUE(cover.add({{"c", "m"}, GroupId(3)}).empty());
  EXPECT_TRUE(cover.covers({}));
}

TEST(KeyCover, AfterAMerge_DropsWhatOverlaps) {
  KeyCover cover;
  cover.add({{"", "c"}, GroupId(1)});
  cover.add({{"c", "m"}, GroupId(2)});
  cover.add({{"m", "t"}, GroupId(3)});
  cover.add({{"t", ""}, GroupId(4)});
  const std::vector<SavedSpan> removed = cover.add({{"d", "t"}, GroupId(5)});
  ASSERT_EQ(removed.size(), 2u);
  EXPECT_EQ(removed[0].range, GroupId(2));
  EXPECT_EQ(removed[1].range, GroupId(3));
  EXPECT_FALSE(cover.covers({"c", "d"}));
  EXPECT_EQ(cover.add({{}, GroupId(6)}).size(), 3u);
}

TEST(LowWaterMark, InAnyOrder_IsJustBeforeTheFirstMissingRow) {
  constexpr uint64_t kRows = 5;  // Per file, and each is a piece.
  for (uint32_t seed = 0; seed < 200; ++seed) {
    SCOPED_TRACE(seed);
    std::mt19937 random(seed);
    LowWaterMark mark({4, 0});
    std::set<Position> missing;
    std::map<uint64_t, uint64_t> read_rows;
    for (uint64_t file = 1; file < 4; ++file) {
      mark.add_file(file);
      for (uint64_t row = 0; row < kRows; ++row) missing.insert({file, row});
    }
    std::vector<Position> in_flight;
    while (!missing.empty()) {
      const uint64_t file = 1 + random() % 3;
      if (random() % 2 == 0 && read_rows[file] < kRows) {
        in_flight.push_back(mark.begin_piece({file, ++read_rows[file]}));
        if (read_rows[file] == kRows) mark.end_file(file);
      } else if (!in_flight.empty()) {
        std::ranges::shuffle(in_flight, random);
        mark.end_piece(in_flight.back());
        missing.erase(in_flight.back());
        in_flight.pop_back();
      }
      ASSERT_EQ(mark.position(), missing.empty() ? (Position{4, 0}) : *missing.begin());
      ASSERT_EQ(mark.is_complete(file), std::ranges::count(missing, file, &Position::file) == 0);
    }
  }
}

TEST(RunParallel, RunsTasksAtOnce_AndBeginsNoneAfterAnError) {
  const auto env = env::make_posix_environment();
  std::latch all_running(3);
  std::atomic<size_t> begun{0};
  const Status status = run_parallel(*env, 3, 100, [&](size_t) {
    ++begun;
    all_running.arrive_and_wait();
    return Status(StatusCode::kConflict, "no");
  });
  EXPECT_EQ(status.code(), StatusCode::kConflict);
  EXPECT_EQ(begun, 3u);
}

}  // namespace
}  // namespace multiraft::backup
