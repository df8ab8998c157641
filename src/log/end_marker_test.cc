#include "log/end_marker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "log/format.h"
#include "log/testing/simulated_log.h"

namespace multiraft::log {
namespace {

using ::testing::HasSubstr;

Status check_end(LogHarness& h) { return check_log_end(h.env().disk(), h.options.directory); }

void fill_segments(LogHarness& h, uint64_t segments) {
  for (uint64_t index = 1; index <= segments * h.options.segment_bytes / 4'096; ++index) {
    h.append(1, index, 1, 1, 3'000);
    h.flush_and_run();
  }
}

std::vector<std::string> marker_paths(LogHarness& h) {
  std::vector<std::string> names = *h.env().disk().list(h.options.directory);
  std::erase_if(names, [](const std::string& name) { return !name.ends_with(".end"); });
  for (std::string& name : names) name.insert(0, h.options.directory + "/");
  return names;
}

// As in facebook/rocksdb#10080, the remaining files form a complete, older log.
TEST(EndMarker, NewestSegmentsAreMissing_IsRefused) {
  LogHarness h;
  ASSERT_TRUE(h.open());
  h.create(1);
  fill_segments(h, 3);
  h.close();
  EXPECT_TRUE(check_end(h));
  std::vector<std::string> segments = h.segment_files();
  const std::string newest = segments.back();
  ASSERT_GE(segments.size(), 3U);
  for (; segments.size() > 1; segments.pop_back()) {
    ASSERT_TRUE(h.env().disk().remove(h.options.directory + "/" + segments.back()));
    EXPECT_EQ(check_end(h).code(), StatusCode::kCorruption);
    EXPECT_THAT(check_end(h).message(), HasSubstr(newest));
  }
}

TEST(EndMarker, DirectoryOfAnEarlierRelease_GetsOneMarker) {
  LogHarness h;
  ASSERT_TRUE(h.open());
  h.close();
  ASSERT_TRUE(h.env().disk().remove(marker_paths(h).at(0)));
  EXPECT_THAT(check_end(h).message(), HasSubstr("*.end"));
  for (const char* stale : {"/0000000000000001.end", "/0000000000000063.end"}) {
    ASSERT_TRUE(h.open());
    h.close();
    EXPECT_TRUE(check_end(h));
    ASSERT_TRUE(h.env().disk().write_file_atomically(h.options.directory + stale, ""));
  }
  ASSERT_TRUE(h.open());
  h.close();
  EXPECT_TRUE(check_end(h));
  EXPECT_EQ(marker_paths(h).size(), 1U);
}

/// Each start has another segment size, so that it also deletes the segment that was prepared.
TEST(EndMarker, CrashAtAnyOperation_LeavesALogThatIsAccepted) {
  for (const env::CrashMode mode : env::kAllCrashModes) {
    for (uint64_t operations = 0;; ++operations) {
      LogHarness h;
      ASSERT_TRUE(h.open());
      h.create(1);
      h.settle();
      h.close();
      h.options.segment_bytes += kBlockBytes;
      h.kill_after(operations);
      if (h.open_unchecked()) fill_segments(h, 2);
      const bool is_complete = h.alive();
      h.crash(mode, operations + 1);
      ASSERT_TRUE(check_end(h)) << operations << ": " << check_end(h).message();
      if (is_complete) break;
    }
  }
}

}  // namespace
}  // namespace multiraft::log
