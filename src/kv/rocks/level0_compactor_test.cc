// How often rows are written on their way through the levels.

#include "kv/rocks/level0_compactor.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/coverage.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/testing/rocks_fixture.h"

namespace multiraft::kv {
namespace {

using limits::kKiB;
using limits::kMiB;

constexpr size_t kRowBytes = 1'000;
constexpr int kRowsPerFlush = 200;

class LevelsTest : public testing::RocksTest {
 protected:
  void SetUp() override { reopen(256 * kKiB); }

  void reopen(size_t memtable_bytes) {
    machine_.reset();
    engine_.reset();
    RocksOptions sized = options();
    sized.write_buffer_bytes = memtable_bytes;
    sized.table_bytes_target = 64 * kKiB;
    auto engine = make_rocksdb_engine(sized);
    ASSERT_TRUE(engine.is_ok()) << engine.status().to_string();
    engine_ = std::move(*engine);
    machine_ = testing::open_group(*engine_);
  }
  RocksEngine& rocks() { return static_cast<RocksEngine&>(*engine_); }
  void put_and_flush(const std::vector<std::string>& keys, uint32_t ttl_seconds = 0) {
    std::vector<SharedBytes> puts;
    for (const std::string& one : keys) {
      puts.push_back(encode_put(one, noise(kRowBytes), {{}, ttl_seconds}));
    }
    testing::run(*engine_, *machine_, puts);
    ASSERT_TRUE(engine_->flush().is_ok());
    ASSERT_TRUE(rocks().level0_compactor().wait_for_compactions().ok());
    loaded_bytes_ += keys.size() * kRowBytes;
  }
  /// With `overtakes`, the last key of each flush belongs to the next one.
  void load_sorted(int flushes, uint32_t ttl_seconds = 0, bool overtakes = false) {
    for (int flush = 0; flush < flushes; ++flush) {
      std::vector<std::string> keys;
      for (int i = 0; i < kRowsPerFlush; ++i) keys.push_back(key(sorted_rows_++));
      if (overtakes) keys.push_back(key(sorted_rows_ + 3));
      put_and_flush(keys, ttl_seconds);
    }
  }
  /// The keys lie on both sides of the sorted ones.
  void load_scattered(int flushes, int rows_per_flush = kRowsPerFlush) {
    for (int flush = 0; flush < flushes; ++flush) {
      std::vector<std::string> keys;
      for (int i = 0; i < rows_per_flush; ++i) {
        keys.push_back((i % 2 == 0 ? "a" : "z") + std::to_string(random_.next()));
      }
      put_and_flush(keys);
    }
  }
  double table_bytes_written() {
    std::map<std::string, std::string> stats;
    EXPECT_TRUE(rocks().db().GetMapProperty(rocksdb::DB::Properties::kCFStats, &stats));
    return std::stod(stats.at("compaction.Sum.WriteGB")) * 1'024 * kMiB;
  }
  /// The bytes that flushes and compactions write for each byte that `load` puts.
  template <class Load>
  double writes_per_byte(Load load) {
    loaded_bytes_ = 0;
    const double before = table_bytes_written();
    load();
    return (table_bytes_written() - before) / static_cast<double>(loaded_bytes_);
  }

  int sorted_rows_ = 0;
  uint64_t loaded_bytes_ = 0;
};

TEST_F(LevelsTest, SortedLoad_IsFlushedAndCompactedOnce) {
  EXPECT_LT(writes_per_byte([&] { load_sorted(60); }), 2.2);
  EXPECT_EQ(warnings_, "");
}

// Like idempotency keys, the rows of the expiry index lie behind all data.
TEST_F(LevelsTest, SortedLoad_WithRowsInALaterSpace_IsCompactedOnce) {
  EXPECT_LT(writes_per_byte([&] { load_sorted(60, /*ttl_seconds=*/1'000); }), 2.4);
}

TEST_F(LevelsTest, SortedLoad_SlightlyOutOfOrder_RewritesOnlyItsEdges) {
  EXPECT_LT(writes_per_byte([&] { load_sorted(60, 0, /*overtakes=*/true); }), 2.4);
}

TEST_F(LevelsTest, SortedLoad_BetweenOlderKeys_LeavesThemAlone) {
  load_scattered(20);
  load_sorted(20);
  EXPECT_LT(writes_per_byte([&] { load_sorted(40); }), 2.5);
}

TEST_F(LevelsTest, SortedLoad_IsCompressedLikeTheLastLevel_UntilWritesAreScatteredAgain) {
  load_sorted(16);
  rocksdb::TablePropertiesCollection tables;
  ASSERT_TRUE(rocks().db().GetPropertiesOfAllTables(&tables).ok());
  size_t with_zstd = 0;
  for (const auto& [name, table] : tables) with_zstd += table->compression_name == "ZSTD";
  EXPECT_EQ(with_zstd, tables.size() - engine_->stats().l0_files);
  EXPECT_FALSE(rocks().db().GetOptions().compression_per_level.empty());
  load_scattered(16);
  EXPECT_TRUE(rocks().db().GetOptions().compression_per_level.empty());
}

TEST_F(LevelsTest, SortedLoad_AfterASnapshotHasEnded_IsNotRewritten) {
  load_sorted(16);
  const double before = table_bytes_written();
  rocks().db().ReleaseSnapshot(rocks().db().GetSnapshot());
  ASSERT_TRUE(rocks().level0_compactor().wait_for_compactions().ok());
  EXPECT_EQ(table_bytes_written(), before);
}

TEST_F(LevelsTest, ManySmallFlushes_DoNotRewriteTheNextLevel) {
  reopen(16 * kMiB);  // The smallest default.
  load_scattered(8, 500);
  ASSERT_EQ(engine_->stats().l0_files, 0U);
  // RocksDB alone would rewrite the 4 MB after every 240 kB.
  EXPECT_LT(writes_per_byte([&] { load_scattered(32, 30); }), 5);
  EXPECT_LT(engine_->stats().l0_files, level0_limits(16 * kMiB).files);
}

TEST_F(LevelsTest, LittleFreeSpace_ShrinksLevel0_UntilThereIsRoomAgain) {
  reopen(128 * kMiB);
  const auto level0_bytes_with = [&](uint64_t free_mib) {
    disk_->set_free_bytes(free_mib * kMiB);
    load_scattered(1, 1);
    return rocks().db().GetOptions().max_bytes_for_level_base;
  };
  EXPECT_EQ(level0_bytes_with(5'000), 1'024 * kMiB);
  EXPECT_EQ(level0_bytes_with(4'000), 64 * kMiB);
  EXPECT_EQ(level0_bytes_with(5'000), 64 * kMiB);
  EXPECT_EQ(level0_bytes_with(7'000), 1'024 * kMiB);
}

TEST_F(LevelsTest, PowerLossDuringASortedLoad_LeavesTheRowsUpToThePosition) {
  const uint64_t detours = CoverageMark::hits_of("kv: level 0 is compacted into an empty level");
  for (uint64_t changes = 20; changes < 260; changes += 20) {
    disk_->lose_power_after(changes);
    while (!disk_->power_lost()) load_sorted(1);
    crash(changes);
    reopen(256 * kKiB);
    // Each entry has put the next key.
    sorted_rows_ = static_cast<int>(machine_->applied_index().value);
    for (int i = 0; i <= sorted_rows_; ++i) {
      const auto found = machine_->reader()->get(key(i), ReadTier::kAny);
      ASSERT_TRUE(found.is_ok());
      ASSERT_EQ(found->has_value(), i < sorted_rows_) << i << " after " << changes;
    }
  }
  EXPECT_GT(CoverageMark::hits_of("kv: level 0 is compacted into an empty level"), detours);
}

TEST_F(LevelsTest, Closing_WhileTheJobWaitsForAThread_DoesNotWaitForIt) {
  load_sorted(4);
  disk_->hold_compactions(true);
  fill(*machine_, 10);
  ASSERT_TRUE(engine_->flush().is_ok());
  const LogIndex applied = machine_->applied_index();
  reopen(256 * kKiB);
  disk_->hold_compactions(false);
  EXPECT_EQ(machine_->applied_index(), applied);
}

}  // namespace
}  // namespace multiraft::kv
