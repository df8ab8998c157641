#include "kv/rocks/write_limit.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>

#include "kv/rocks/write_pressure.h"
#include "kv/testing/rocks_fixture.h"

namespace multiraft::kv {
namespace {

constexpr int64_t kSampleNs = 100'000'000;
constexpr double kSampleSeconds = 0.1;
constexpr double kMiBytes = limits::kMiB;

/// A database with one compaction thread, and a loader that obeys its limit. A compaction takes all
/// files of level 0, which disappear together when it ends.
struct Level0Model {
  double memtable_bytes;
  double disk_rate;
  double amplification;
  double loader_rate = 400 * kMiBytes;

  WriteLimit limit = WriteLimit::for_compactions(static_cast<uint64_t>(memtable_bytes));
  WritePressure pressure{static_cast<uint64_t>(memtable_bytes)};
  int64_t now_ns = 0;
  double written = 0;
  double compacted = 0;
  double work_left = 0;
  uint64_t files_taken = 0;
  uint64_t files_gone = 0;
  uint64_t ingested_files = 0;
  std::optional<uint64_t> rate{};
  bool is_catching_up = false;  ///< The writes come from the log, so the limit has no effect.

  uint64_t files() const {
    return static_cast<uint64_t>(written / memtable_bytes) + ingested_files - files_gone;
  }
  void step() {
    now_ns += kSampleNs;
    const uint64_t allowed = is_catching_up ? UINT64_MAX : rate.value_or(UINT64_MAX);
    if (files() < kLevel0FilesStop) {
      written += std::min(loader_rate, static_cast<double>(allowed)) * kSampleSeconds;
    }
    if (work_left <= 0 && files() >= 4) {
      files_taken = files();
      work_left = static_cast<double>(files_taken) * memtable_bytes * amplification;
    }
    if (work_left > 0) {
      compacted += disk_rate * kSampleSeconds;
      work_left -= disk_rate * kSampleSeconds;
      if (work_left <= 0) files_gone += files_taken;
    }
    pressure.update(files(), 0);
    rate = limit.update(
        {now_ns, pressure.lag(), static_cast<uint64_t>(compacted), static_cast<uint64_t>(written)});
  }
  void run_until_written(double memtables) {
    while (written < memtables * memtable_bytes && !pressure.high()) step();
  }
  void run_for(int64_t ns) {
    for (const int64_t end = now_ns + ns; now_ns < end;) step();
  }
};

TEST(WriteLimit, Loader_GetsWhatTheDiskSustains_Steadily) {
  for (const double memtable_mib : {16, 128}) {
    for (const double disk_mib : {10, 60, 400}) {
      for (const double amplification : {2, 6, 20}) {
        SCOPED_TRACE(::testing::Message() << memtable_mib << " MiB, " << disk_mib << " MiB/s, "
                                          << amplification << " times");
        Level0Model model{memtable_mib * kMiBytes, disk_mib * kMiBytes, amplification};
        model.run_until_written(200);
        const int64_t began_ns = model.now_ns;
        uint64_t lowest = UINT64_MAX;
        uint64_t highest = 0;
        while (model.written < 400 * model.memtable_bytes) {
          ASSERT_FALSE(model.pressure.high());
          model.step();
          lowest = std::min(lowest, model.rate.value_or(UINT64_MAX));
          highest = std::max(highest, model.rate.value_or(UINT64_MAX));
        }
        const double seconds = static_cast<double>(model.now_ns - began_ns) / 1e9;
        EXPECT_GT(200 * model.memtable_bytes / seconds, 0.9 * model.disk_rate / amplification);
        EXPECT_LT(highest / 4, lowest);
      }
    }
  }
}

TEST(WriteLimit, SlowFlushes_NeverFillTheLastMemtable) {
  constexpr double kMemtable = 128 * kMiBytes;
  constexpr double kFlushRate = 40 * kMiBytes;
  WriteLimit limit = WriteLimit::for_flushes(static_cast<uint64_t>(kMemtable));
  double written = 0;
  double flushed = 0;
  double rate = 5 * kFlushRate;
  for (int64_t step = 1; step <= 3'000; ++step) {
    written += rate * kSampleSeconds;
    const double sealed = std::floor(written / kMemtable) * kMemtable;
    flushed = std::min(flushed + kFlushRate * kSampleSeconds, sealed);
    const double used = written / kMemtable - std::floor(flushed / kMemtable);
    ASSERT_LT(used, 3) << step;
    const auto next =
        limit.update({step * kSampleNs, 1 - (3 - used) / 0.75, static_cast<uint64_t>(flushed),
                      static_cast<uint64_t>(written)});
    rate = next ? static_cast<double>(*next) : 5 * kFlushRate;
    ASSERT_GT(rate, kFlushRate / 8) << step;
  }
  EXPECT_GT(flushed, 0.95 * kFlushRate * 3'000 * kSampleSeconds);
}

TEST(WriteLimit, AfterTheLoad_Ends) {
  Level0Model model{16 * kMiBytes, 60 * kMiBytes, 6};
  model.run_until_written(100);
  ASSERT_TRUE(model.rate);
  model.loader_rate = 0;
  model.run_for(90'000'000'000);
  EXPECT_FALSE(model.rate);
}

TEST(WriteLimit, AfterCatchingUp_DoesNotHoldOrdinaryWritesBack) {
  Level0Model model{64 * kMiBytes, 200 * kMiBytes, 6, /*loader_rate=*/150 * kMiBytes};
  model.is_catching_up = true;
  model.run_for(120'000'000'000);
  model.is_catching_up = false;
  model.loader_rate = 20 * kMiBytes;
  while (model.files() >= WritePressure::kFilesPaced) model.step();
  EXPECT_GE(model.rate.value_or(UINT64_MAX), 20 * limits::kMiB);
}

TEST(WriteLimit, JobsThatAreStuck_LimitNothing) {
  Level0Model model{16 * kMiBytes, 60 * kMiBytes, 6};
  model.run_until_written(14);
  model.disk_rate = 0;
  model.run_for(WriteLimit::kStuckNs - kSampleNs);
  EXPECT_TRUE(model.rate);
  model.step();
  EXPECT_FALSE(model.rate);
}

TEST(WriteLimit, IngestedFiles_DoNotThrottleLightWriters) {
  Level0Model model{16 * kMiBytes, 60 * kMiBytes, 6, /*loader_rate=*/0.1 * kMiBytes};
  model.ingested_files = WritePressure::kFilesHigh - 1;
  model.run_for(10'000'000'000);
  EXPECT_GT(model.rate, 60 * limits::kMiB);
}

TEST(WriteLimit, PendingCompactions_CountInProportionToTheMemtable) {
  WritePressure small(16 * limits::kMiB);
  WritePressure large(1'024 * limits::kMiB);
  small.update(0, WritePressure::kPendingHigh);
  large.update(0, WritePressure::kPendingHigh);
  EXPECT_EQ(small.lag(), 1);
  EXPECT_LT(large.lag(), 0);
  EXPECT_FALSE(large.high());
}

class RocksWriteLimitTest : public testing::RocksTest {
 protected:
  std::optional<uint64_t> measure() { return engine_->measure_write_limit(now_ns_ += kSampleNs); }

  int64_t now_ns_ = 0;
};

TEST_F(RocksWriteLimitTest, FilesInLevel0_LowerTheLimit_BeforeWritesAreRefused) {
  machine_ = testing::open_group(*engine_);
  disk_->hold_compactions(true);
  uint64_t last = UINT64_MAX;
  for (uint64_t files = 1; files < WritePressure::kFilesHigh; ++files) {
    fill(*machine_, 8, 16 * limits::kKiB);
    EXPECT_TRUE(engine_->flush().is_ok());
    const std::optional<uint64_t> limit = measure();
    if (files < WritePressure::kFilesPaced) {
      EXPECT_FALSE(limit) << files;
    } else if (files % 2 == 1) {
      // The listener may not have counted the last file yet, so only every second one is compared.
      EXPECT_LT(limit.value_or(UINT64_MAX), last) << files;
      last = limit.value_or(0);
    }
    EXPECT_TRUE(engine_->keeps_up().is_ok());
  }
  EXPECT_LT(last, limits::kMiB);
  disk_->hold_compactions(false);
}

TEST_F(RocksWriteLimitTest, LastMemtable_IsLimitedBeforeItIsFull) {
  machine_ = testing::open_group(*engine_);
  disk_->hold_tables(true);
  std::optional<uint64_t> limit;
  bool is_accepted = true;
  for (int i = 0; is_accepted && !limit; ++i) {
    testing::apply(*machine_, {encode_put(key(i), noise(4 * limits::kKiB))});
    is_accepted = engine_->commit(0).is_ok();
    limit = measure();
  }
  EXPECT_TRUE(is_accepted);
  EXPECT_TRUE(limit);
  disk_->hold_tables(false);
}

}  // namespace
}  // namespace multiraft::kv
