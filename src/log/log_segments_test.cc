// Collecting and reusing segments, also on a disk that is full or fails.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string_view>

#include "base/coverage.h"
#include "base/crc32c.h"
#include "log/footer.h"
#include "log/format.h"
#include "log/segment_maker.h"
#include "log/testing/simulated_log.h"

namespace multiraft::log {
namespace {

using ::testing::HasSubstr;

/// Appends to group 1 and compacts it, in `rounds` rounds of about 4 KiB each.
void churn(LogHarness& h, uint64_t rounds) {
  for (uint64_t r = 0; r < rounds; ++r) {
    const uint64_t next = h.group(1).last_index().value + 1;
    h.append(1, next, 10, 1, 350);
    if (next > 20) h.compact(1, next - 10);
    h.flush_and_run();
  }
}

TEST(Log_Collect, CompactedSegments_AreUsedAgain) {
  LogHarness h;
  ASSERT_TRUE(h.open());
  h.create(1);
  churn(h, 300);
  h.settle();
  EXPECT_EQ(h.check(), "");
  EXPECT_GT(h.log().stats().segments_recycled, 5u);
  EXPECT_LE(h.segment_files().size(), 5u);
  EXPECT_GT(CoverageMark::hits_of("log.segment_recycled"), 0u);
  ASSERT_TRUE(h.crash_and_open(env::CrashMode::kKeepNone));
  EXPECT_EQ(h.check(), "");
}

TEST(Log_Collect, LogNearItsLimit_CopiesSoonerAndKeepsNoSpares) {
  const auto most_files = [](uint64_t segments_max) {
    LogHarness h;
    EXPECT_TRUE(h.open());
    h.log().set_segments_max(segments_max);
    h.create(1);
    h.create(2);
    size_t most = 0;
    // Group 2 keeps a good third of the first segments.
    for (uint64_t round = 0; round < 300; ++round) {
      if (round < 4 * h.options.segment_bytes / 8'192) h.append(2, round + 1, 1, 1, 3'000);
      churn(h, 1);
      const auto is_segment = [](const std::string& name) {
        return name.find(".seg") != std::string::npos;
      };
      const auto names = h.env().disk().list(h.options.directory);
      most = std::max(most, static_cast<size_t>(std::ranges::count_if(*names, is_segment)));
    }
    EXPECT_EQ(h.check(), "");
    return most;
  };
  EXPECT_GT(most_files(UINT64_MAX), 7U);
  EXPECT_LE(most_files(7), 7U);
}

TEST(Log_Collect, LastIndexInOldest_NamesWhatKeepsThem_ButSparesTheNewestTwo) {
  LogHarness h;
  ASSERT_TRUE(h.open());
  h.create(1);
  h.create(2);
  const auto fill_until = [&h](uint64_t segments) {
    while (h.log().stats().segments < segments) {
      h.append(1, h.group(1).last_index().value + 1, 10, 1, 350);
      h.flush_and_run();
    }
  };
  fill_until(3);
  EXPECT_EQ(h.group(1).last_index_in_oldest(3), LogIndex(0));
  fill_until(6);
  EXPECT_EQ(h.group(1).last_index_in_oldest(0), LogIndex(0));
  EXPECT_EQ(h.group(2).last_index_in_oldest(6), LogIndex(0));
  const LogIndex last = h.group(1).last_index_in_oldest(2);
  h.compact(1, last.value - 1);
  EXPECT_EQ(h.group(1).last_index_in_oldest(2), last);
  h.compact(1, last.value);
  EXPECT_EQ(h.group(1).last_index_in_oldest(2), LogIndex(0));
}

TEST(Log_Idle, AfterItsMark_NothingMoreIsWritten_WithEitherWriter) {
  for (const WriterKind writer : {WriterKind::kPwrite, WriterKind::kUring}) {
    LogHarness h;
    h.options.writer = writer;
    ASSERT_TRUE(h.open());
    h.create(1);
    h.flush_and_run();
    const uint64_t batches = h.log().stats().batches;
    h.env().advance(60 * env::kSecond);
    EXPECT_EQ(h.log().stats().batches, batches + 1);
  }
}

TEST(Log_Collect, ColdGroups_AreRewrittenAndDoNotPinSegments) {
  // trap 35
  LogHarness h;
  h.options.cache_bytes = 2000;
  ASSERT_TRUE(h.open());
  h.create(1);
  for (uint64_t g = 2; g <= 20; ++g) {
    h.create(g);
    h.save_state(g, {Term(3), ReplicaId(g), LogIndex(0)});
    h.append(g, 1, 8, 3, 100);
  }
  h.announce(5, snapshot_at(77, 4));
  h.flush_and_run();
  churn(h, 400);
  h.settle();
  EXPECT_EQ(h.check(), "");
  EXPECT_GT(h.log().stats().entries_rewritten, 0u);
  EXPECT_LE(h.segment_files().size(), 6u);
  ASSERT_TRUE(h.crash_and_open(env::CrashMode::kKeepNone));
  EXPECT_EQ(h.check(), "");
  churn(h, 400);
  h.append(7, 9, 5, 4, 200);  // An idle group writes again, so its log is now in two places.
  h.flush_and_run();
  churn(h, 50);
  ASSERT_TRUE(h.crash_and_open(env::CrashMode::kKeepNone));
  EXPECT_EQ(h.check(), "");
}

TEST(Log_Collect, TruncationBetweenAnEntryAndItsRewrittenPredecessors_IsRecovered) {
  // Recovery finds these records of the group in order: entries after a gap, the log start before
  // the gap, a truncation into the gap, and only then the rewritten entries that fill it.
  LogHarness h;
  ASSERT_TRUE(h.open());
  h.create(1);
  h.create(2);
  h.append(2, 1, 10, 1, 300);
  h.flush_and_run();
  churn(h, 15);
  h.append(2, 11, 2, 1, 300);
  h.compact(2, 2);
  h.append(2, 5, 2, 2, 300);
  h.flush_and_run();
  for (int i = 0; i < 20; ++i) {
    churn(h, 5);
    ASSERT_TRUE(h.crash_and_open(env::CrashMode::kKeepNone));
    ASSERT_EQ(h.check(), "");
  }
}

TEST(Log_Collect, LongLog_ThatIsCompactedJustAfterARewrite_IsRecovered) {
  // The oldest remaining segment has both the group's oldest and its newest entries. More entries
  // lay between them than the remaining segments could hold.
  for (const int variant : {0, 1, 2, 3}) {
    SCOPED_TRACE(variant);
    const bool appends_first = variant % 2 == 0;
    LogHarness h;
    h.options.full_scan_bytes = variant < 2 ? 0 : UINT64_MAX;
    h.options.cache_bytes = 16 << 20;  // Cached entries are rewritten without waiting for a read.
    ASSERT_TRUE(h.open());
    h.create(1);
    h.create(2);
    h.append(2, 1, 10, 1, 8);
    const auto last = [&] { return h.group(2).last_index().value; };
    // The log can be collected only once group 1 has been compacted.
    for (uint64_t next = 1; last() < 40'000; next += 10) {
      h.append(1, next, 10, 1, 2'000);
      h.append(2, last() + 1, 200, 1, 8);
      h.flush_and_run();
    }
    if (appends_first) h.append(2, last() + 1, 10, 1, 8);
    h.compact(1, h.group(1).last_index().value);
    h.append(2, last() + 1, 10, 1, 8);
    ASSERT_GT(h.log().stats().entries_rewritten, 0u);
    h.compact(2, last() - 5);
    // This fills the segment, so that it gets its footer.
    if (variant < 2) h.append(1, h.group(1).last_index().value + 1, 35, 1, 2'000);
    h.settle();
    ASSERT_LE(h.segment_files().size(), 5u);
    const Status opened = h.crash_and_open(env::CrashMode::kKeepNone);
    ASSERT_TRUE(opened) << opened.to_string();
    EXPECT_EQ(h.check(), "");
  }
}

TEST(Log_Footer, ThatIsLeftFromATornTail_IsIgnored) {
  LogHarness h;
  ASSERT_TRUE(h.open());
  h.create(1);
  // The segment gets no footer of its own, because the last record has too many entries for one.
  for (const uint64_t count : {1U, 1U, 1U, 1U, 1U, 1'750U, 1'750U}) {
    h.append(1, h.group(1).last_index().value + 1, count, 1, 0);
    h.flush_and_run();
  }
  h.close();

  env::FileSystem& files = h.env().file_system();
  const std::string path = h.options.directory + "/" + segment_file_name(1);
  std::string bytes = *files.read_file(path);
  SegmentHeader segment;
  ASSERT_TRUE(decode(bytes, segment));
  const size_t footer_at = bytes.size() - 2 * kBlockBytes;
  ASSERT_EQ(bytes.substr(footer_at), std::string(2 * kBlockBytes, '\0'));
  BatchHeader footer;
  footer.kind = BatchKind::kFooter;
  footer.sequence = 2;
  footer.needed_segment = 1;
  footer.body_checksum = crc32c({}, segment.seed());
  encode(footer, segment.seed(), &bytes[footer_at]);
  encode_trailer(footer_at, segment.seed(), &bytes[footer_at + kBlockBytes]);
  ASSERT_TRUE(files.write_file_atomically(path, bytes));

  h.options.full_scan_bytes = 0;
  const Status opened = h.open();
  ASSERT_TRUE(opened) << opened.to_string();
  EXPECT_EQ(h.check(), "");
}

TEST(Log_Recovery, SegmentThatIsCutShort_IsRefusedOrLosesNothing) {
  // Depending on the number of batches, the log ends in the first segment or in a later one.
  for (const uint64_t batches : {3U, 13U, 14U, 20U}) {
    size_t refused = 0;
    size_t accepted = 0;
    for (uint64_t block = 1; block < 16; ++block) {
      for (const uint64_t within : {0U, 63U, 64U, 2'000U}) {
        SCOPED_TRACE(testing::Message() << batches << " " << block << " " << within);
        LogHarness h;
        ASSERT_EQ(h.options.segment_bytes, 16 * kBlockBytes);
        const auto append = [&](uint64_t count) {
          for (uint64_t i = 0; i < count; ++i) {
            h.append(1, h.group(1).last_index().value + 1, 1, 1, 1'000);
            h.flush_and_run();
          }
        };
        ASSERT_TRUE(h.open());
        h.create(1);
        append(batches);
        h.close();
        // The segment before the last one is the active one, and the last one is prepared.
        const std::vector<std::string> names = h.segment_files();
        for (size_t i = names.size() - std::min<size_t>(2, names.size()); i < names.size(); ++i) {
          env::FileSystem& files = h.env().file_system();
          auto file = files.open(h.options.directory + "/" + names[i], env::OpenMode::kReadWrite);
          ASSERT_TRUE((*file)->truncate(block * kBlockBytes + within));
        }

        const Status opened = h.open();
        if (!opened) {
          EXPECT_EQ(opened.code(), StatusCode::kCorruption);
          ++refused;
          continue;
        }
        ++accepted;
        ASSERT_EQ(h.check(), "");
        // New batches pass the place of the cut, which must not look like another cut later.
        for (int round = 0; round < 6; ++round) {
          append(2);
          const Status again = h.crash_and_open(env::CrashMode::kKeepNone);
          ASSERT_TRUE(again) << again.to_string();
          ASSERT_EQ(h.check(), "");
        }
      }
    }
    EXPECT_GT(refused, 0u);
    EXPECT_GT(accepted, 0u);
  }
}

TEST(Log_Fault, FailedSync_IsFatalAndNeverRetried) {
  // trap 30
  LogHarness h;
  ASSERT_TRUE(h.open());
  h.create(1);
  h.settle();
  const size_t number = h.append(1, 1, 1, 1);
  h.env().disk().fail_sync(1);
  h.flush_and_run();
  EXPECT_EQ(h.fatal().code(), StatusCode::kIoError);
  EXPECT_THAT(h.fatal().message(), HasSubstr(".seg"));
  EXPECT_FALSE(h.is_durable(number));
  const uint64_t operations = h.env().disk().operation_count();
  h.append(1, 2, 1, 1);
  h.flush_and_run();
  h.env().advance(10 * env::kSecond);
  EXPECT_EQ(h.env().disk().operation_count(), operations);
  h.close();
  EXPECT_EQ(h.env().disk().operation_count(), operations);
}

TEST(Log_Fault, FailedWrite_IsFatal) {
  LogHarness h;
  ASSERT_TRUE(h.open());
  h.create(1);
  h.settle();
  const size_t number = h.append(1, 1, 1, 1);
  h.env().disk().fail_operation(1, env::SimFault::kShortWrite);
  h.flush_and_run();
  EXPECT_EQ(h.fatal().code(), StatusCode::kIoError);
  EXPECT_FALSE(h.is_durable(number));
}

TEST(Log_Fault, NoSpaceForTheNextSegment_WaitsAndHealsByItself) {
  // trap 36
  LogHarness h;
  ASSERT_TRUE(h.open());
  h.create(1);
  h.settle();
  h.env().disk().set_space_limit(h.env().disk().used_bytes() + 1000);
  size_t number = 0;
  for (uint64_t i = 1; i <= 60; ++i) {
    number = h.append(1, i, 1, 1, 4000);
    h.flush_and_run();
  }
  EXPECT_TRUE(h.fatal().is_ok());
  EXPECT_FALSE(h.is_durable(number));
  EXPECT_TRUE(h.log().stats().no_space);
  EXPECT_TRUE(h.log().oldest_pending_write());
  h.env().disk().set_space_limit(std::nullopt);
  h.env().advance(3 * env::kSecond);
  EXPECT_TRUE(h.is_durable(number));
  EXPECT_FALSE(h.log().stats().no_space);
  ASSERT_TRUE(h.crash_and_open(env::CrashMode::kKeepNone));
  EXPECT_EQ(h.check(), "");
}

TEST(Log_Fault, LittleSpace_IsLeftToTheStateMachines_AndTwoFilesTakeTurns) {
  // With space for one more segment, and with less than that.
  for (const uint64_t free_bytes : {96U * 1024, 16U * 1024}) {
    LogHarness h;
    h.options.segments_kept = 1;
    h.options.spares_max = 0;
    ASSERT_TRUE(h.open());
    h.create(1);
    h.settle();
    const uint64_t used = h.env().disk().used_bytes();
    h.env().disk().set_space_limit(used + free_bytes);
    for (int round = 0; round < 100; ++round) {
      churn(h, 1);
      ASSERT_EQ(h.env().disk().used_bytes(), used) << "round " << round;
      ASSERT_FALSE(h.log().oldest_pending_write()) << "round " << round;
    }
    EXPECT_GT(h.log().stats().segments_recycled, 3u);
    ASSERT_TRUE(h.crash_and_open(env::CrashMode::kKeepNone));
    EXPECT_EQ(h.check(), "");
  }
}

TEST(Log_Fault, NoSpaceForReusingASegment_HealsByItself) {
  const auto hits = [](std::string_view name) { return CoverageMark::hits_of(name); };
  constexpr std::string_view kNotRetired = "log.segment_retired_later";
  constexpr std::string_view kNoHeader = "log.no_space_for_a_segment_header";
  const uint64_t not_retired_before = hits(kNotRetired);
  const uint64_t no_header_before = hits(kNoHeader);
  uint64_t operations = 0;  // Counted by the first run, which has no fault.
  for (uint64_t nth = 0; nth <= operations; ++nth) {
    SCOPED_TRACE("operation " + std::to_string(nth));
    LogHarness h;
    ASSERT_TRUE(h.open());
    h.create(1);
    churn(h, 60);
    h.settle();
    const uint64_t before = h.env().disk().operation_count();
    const uint64_t marks_before = hits(kNotRetired) + hits(kNoHeader);
    if (nth > 0) h.env().disk().fail_operation(nth, env::SimFault::kNoSpace);
    churn(h, 40);
    if (nth == 0) operations = h.env().disk().operation_count() - before;
    // Other operations have tests of their own; a failed write of a batch ends the log.
    if (hits(kNotRetired) + hits(kNoHeader) == marks_before) continue;
    h.env().advance(3 * env::kSecond);
    churn(h, 40);
    const size_t last = h.append(1, h.group(1).last_index().value + 1, 1, 1);
    h.settle();
    EXPECT_TRUE(h.fatal().is_ok()) << h.fatal().to_string();
    EXPECT_TRUE(h.is_durable(last));
    EXPECT_LE(h.segment_files().size(), 5u);
    ASSERT_TRUE(h.crash_and_open(env::CrashMode::kKeepNone));
    EXPECT_EQ(h.check(), "");
  }
  EXPECT_GT(hits(kNotRetired), not_retired_before);
  EXPECT_GT(hits(kNoHeader), no_header_before);
}

TEST(Log_Fault, NoSpaceForANewSegment_LeavesNoFileBehind_IfTheRetryUsesASpare) {
  uint64_t operations = 0;  // Counted by the first run, which has no fault.
  for (uint64_t nth = 0; nth <= operations; ++nth) {
    SCOPED_TRACE("operation " + std::to_string(nth));
    LogHarness h;
    env::FileSystem& files = h.env().file_system();
    ASSERT_TRUE(files.create_directories("made"));
    SegmentMaker maker(h.env(), "made", kSegmentBytesMin, /*log_id=*/1, /*spares_max=*/2);
    ASSERT_TRUE(maker.mark_end(0));
    ASSERT_TRUE(maker.prepare(1));
    const uint64_t before = h.env().disk().operation_count();
    if (nth > 0) h.env().disk().fail_operation(nth, env::SimFault::kNoSpace);
    const bool is_made = static_cast<bool>(maker.prepare(2));
    if (nth == 0) operations = h.env().disk().operation_count() - before;
    if (is_made) continue;
    ASSERT_TRUE(maker.retire(1));
    ASSERT_TRUE(maker.prepare(2));
    ASSERT_TRUE(maker.prepare(3));
    const auto names = files.list("made");
    ASSERT_TRUE(names);
    EXPECT_THAT(*names, ::testing::Contains(::testing::HasSubstr(".seg")).Times(2));
  }
}

}  // namespace
}  // namespace multiraft::log
