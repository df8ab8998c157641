#include "backup/piece_plan.h"

#include <gtest/gtest.h>

#include <format>

#include "backup/storage/testing/memory_storage.h"

namespace multiraft::backup {
namespace {

PiecePlan example_plan() {
  Archive archive;
  archive.files = {{"registry", GroupId(0), 10, kv::Revision(3)}};
  return {"token", "snapshot", archive, {"", "g", "p"}};
}

std::vector<SavedSpan> example_spans() {
  return {{{"g", "h"}, GroupId(9), ArchiveFile{"range-5", GroupId(9), 10, kv::Revision(3), 7}}};
}

TEST(PiecePlan, IsReadBack_ButNoPrefixOfIt) {
  const std::string bytes = encode(example_plan());
  EXPECT_EQ(*decode_piece_plan(bytes), example_plan());
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_EQ(decode_piece_plan(bytes.substr(0, size)).status().code(), StatusCode::kCorruption);
  }
}

TEST(PiecePlan, WithKeysThatNoPieceOrTwoPiecesHave_IsRefused) {
  for (const std::vector<std::string>& starts :
       {std::vector<std::string>{}, {"a"}, {"", "g", "g"}, {"", "p", "g"}}) {
    PiecePlan plan = example_plan();
    plan.starts = starts;
    EXPECT_FALSE(decode_piece_plan(encode(plan)).is_ok());
  }
}

TEST(PiecePlan, OfTheLargestCluster_HasAboutAThousandPieces) {
  std::vector<RangeAnswer> ranges(100'000);
  for (size_t i = 1; i < ranges.size(); ++i) ranges[i].start = std::format("{:06}", i);
  EXPECT_NEAR(static_cast<double>(piece_starts_for(ranges).size()), 1'000, 24);
}

TEST(PieceFiles, KeepWhatWasSaved_WhenThePiecesAreReleased) {
  storage::MemoryStorage storage;
  PieceFiles files(storage);
  EXPECT_TRUE(*files.take(1));
  EXPECT_FALSE(*files.take(1));
  ASSERT_TRUE(files.write_saved(example_plan(), 1, example_spans()).is_ok());
  ASSERT_TRUE(files.release_all().is_ok());
  EXPECT_TRUE(*files.take(1));
  EXPECT_EQ(*files.list_saved(), std::set<size_t>{1});
  EXPECT_EQ(files.read_saved(example_plan(), 1)->at(0).file, example_spans()[0].file);
}

TEST(PieceFiles, IgnoreWhatALateProcessHasSavedAtAnotherSnapshot) {
  storage::MemoryStorage storage;
  PieceFiles files(storage);
  PiecePlan earlier = example_plan();
  earlier.snapshot = "earlier";
  ASSERT_TRUE(files.write_saved(earlier, 1, example_spans()).is_ok());
  EXPECT_TRUE(files.read_saved(example_plan(), 1)->empty());
}

}  // namespace
}  // namespace multiraft::backup
