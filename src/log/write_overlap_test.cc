#include "log/write_overlap.h"

#include <gtest/gtest.h>

#include <deque>

#include "log/testing/simulated_log.h"

namespace multiraft::log {
namespace {

enum class Disk { kParallel, kSerial };

/// The mean time until a record is durable, in writes, if records arrive all the time. It is 1.5
/// with one write at a time.
double mean_wait(Disk disk, int64_t write_ns) {
  struct Write {
    int64_t start, end;
    bool alone;
  };
  WriteOverlap overlap;
  std::deque<Write> under_way;
  int64_t last_start = 0;
  double sum = 0;
  for (int64_t now = 0; now < 2'000 * write_ns; now += write_ns / 20) {
    for (; !under_way.empty() && under_way.front().end <= now; under_way.pop_front()) {
      overlap.finished(now - under_way.front().start, under_way.front().alone);
    }
    const bool alone = under_way.empty();
    const int64_t gathered_ns = now - last_start;
    if (!alone && (under_way.size() == kWritesUnderWayMax || !overlap.allows(gathered_ns)))
      continue;
    const int64_t end = (alone || disk == Disk::kParallel ? now : under_way.back().end) + write_ns;
    under_way.push_back({now, end, alone});
    const int64_t wait_ns = gathered_ns / 2 + end - now;
    sum += static_cast<double>(gathered_ns * wait_ns);
    last_start = now;
  }
  return sum / static_cast<double>(last_start * write_ns);
}

TEST(WriteOverlap, FastDisk_GetsOneWriteAtATime) {
  EXPECT_NEAR(mean_wait(Disk::kParallel, env::kMillisecond), 1.5, 0.01);
}

TEST(WriteOverlap, SlowParallelDisk_MakesRecordsWaitLess) {
  EXPECT_LT(mean_wait(Disk::kParallel, 8 * env::kMillisecond), 1.15);
}

TEST(WriteOverlap, SlowSerialDisk_IsHardlyWorseOff) {
  EXPECT_LT(mean_wait(Disk::kSerial, 8 * env::kMillisecond), 1.56);
}

TEST(WriteOverlap, LogOnASlowDisk_StartsSmallWritesBesideOthers_AndKeepsThem) {
  LogHarness h;
  h.options.writer = WriterKind::kUring;
  h.options.segment_bytes = 1 << 20;
  ASSERT_TRUE(h.open());
  h.create(1);
  h.settle();
  uint64_t index = 0;
  const auto syncs_for_three_appends = [&] {
    const uint64_t before = h.log().stats().syncs;
    h.env().hang_disk(true);
    for (int i = 0; i < 3; ++i) {
      h.append(1, ++index, 1, 1);
      h.log().flush();
      h.env().advance(3 * env::kMillisecond);
    }
    h.env().hang_disk(false);
    h.env().advance(env::kMillisecond);
    return h.log().stats().syncs - before;
  };
  EXPECT_EQ(syncs_for_three_appends(), 2u);
  for (int i = 0; i < 20; ++i) syncs_for_three_appends();
  EXPECT_EQ(syncs_for_three_appends(), 3u);
  ASSERT_TRUE(h.crash_and_open(env::CrashMode::kKeepNone));
  EXPECT_EQ(h.check(), "");
}

}  // namespace
}  // namespace multiraft::log
