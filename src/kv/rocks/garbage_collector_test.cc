// Deleted rows leave the disk without later writes, and steady workloads are not rewritten.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <string>
#include <vector>

#include "base/coverage.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/rocks/rocks_open.h"
#include "kv/testing/rocks_fixture.h"

namespace multiraft::kv {
namespace {

class GarbageTest : public testing::RocksTest {
 protected:
  void SetUp() override {
    start();
    machine_ = testing::open_group(*engine_);
  }

  rocksdb::DB& db() { return static_cast<RocksEngine&>(*engine_).db(); }
  void settle() {
    ASSERT_TRUE(static_cast<RocksEngine&>(*engine_).level0_compactor().wait_for_compactions().ok());
  }
  void restart() {
    machine_.reset();
    engine_.reset();
    SetUp();
  }
  void write(const std::vector<SharedBytes>& commands) {
    testing::run(*engine_, *machine_, commands);
  }
  void put(int first, int end, size_t value_bytes = 200, uint32_t ttl_seconds = 0) {
    for (int i = first; i < end;) {
      std::vector<SharedBytes> puts;
      for (; i < end && puts.size() < 500; ++i) {
        puts.push_back(encode_put(key(i), noise(value_bytes), {{}, ttl_seconds}));
      }
      write(puts);
    }
  }
  void erase(int first, int end, int step = 1) {
    std::vector<SharedBytes> deletes;
    for (int i = first; i < end; i += step) deletes.push_back(encode_delete(key(i)));
    write(deletes);
  }
  /// Sizes of the table files, by their names.
  std::map<std::string, uint64_t> files() {
    settle();
    std::vector<rocksdb::LiveFileMetaData> live;
    db().GetLiveFilesMetaData(&live);
    std::map<std::string, uint64_t> sizes;
    for (const auto& file : live) sizes[file.relative_filename] = file.size;
    return sizes;
  }
  uint64_t disk_bytes() {
    uint64_t bytes = 0;
    for (const auto& [name, size] : files()) bytes += size;
    return bytes;
  }
  uint64_t flushed_bytes() {
    EXPECT_TRUE(engine_->flush().is_ok());
    return disk_bytes();
  }
  /// Lets the collector work as it would in this time. Returns the size of the files it has made.
  uint64_t pass(int seconds) {
    uint64_t written = 0;
    for (; seconds > 0; seconds -= 2) {
      const auto before = files();
      engine_->reclaim(false, cancelled_);
      for (const auto& [name, size] : files()) written += before.contains(name) ? 0 : size;
    }
    return written;
  }
  uint64_t count() { return machine_->scan({.count_only = true})->count; }
  /// The deleted rows that a read of the first key from `start` on steps over.
  uint64_t steps_to_head(const std::string& start) {
    const StepCount steps;
    EXPECT_EQ(machine_->scan({.start = start, .items_max = 1})->items.size(), 1u);
    return steps.rows();
  }

  std::atomic<bool> cancelled_ = false;
};

enum class Way : uint8_t { kSingly, kScattered, kPrefix, kPrefixWithTtl, kExpiry, kFewLarge };

class AllDeletedTest : public GarbageTest,
                       public ::testing::WithParamInterface<std::tuple<Way, bool>> {};
INSTANTIATE_TEST_SUITE_P(, AllDeletedTest,
                         ::testing::Combine(::testing::Values(Way::kSingly, Way::kScattered,
                                                              Way::kPrefix, Way::kPrefixWithTtl,
                                                              Way::kExpiry, Way::kFewLarge),
                                            ::testing::Bool()));

TEST_P(AllDeletedTest, FilesAndSizeShrink_AlsoAfterARestart) {
  const auto [way, restarts] = GetParam();
  const int keys = way == Way::kFewLarge ? 3 : 3'000;
  const bool expires = way == Way::kPrefixWithTtl || way == Way::kExpiry;
  // With small values the index is half of the data.
  put(0, keys, way == Way::kFewLarge ? 300'000 : (expires ? 4 : 200), expires ? 86'400 : 0);
  const uint64_t full = flushed_bytes();
  if (way == Way::kScattered) {
    for (int first = 0; first < 10; ++first) {
      erase(first, keys, 10);
      ASSERT_TRUE(engine_->flush().is_ok());
    }
  } else if (way == Way::kExpiry) {
    const WallTime late(100'000'000);
    const auto due = machine_->reader()->expired(late, 3'000);
    std::vector<ExpiringKey> expiring;
    for (const ExpiredKey& expired : *due) expiring.push_back({expired.at, expired.key});
    testing::outcomes_of(*machine_, {encode_expire(expiring)}, late);
    ASSERT_TRUE(testing::commit(*engine_).is_ok());
  } else if (way == Way::kPrefix || way == Way::kPrefixWithTtl) {
    write({encode_delete_range("k", "l")});
  } else {
    erase(0, keys);
  }
  ASSERT_EQ(count(), 0u);
  if (restarts) restart();
  pass(10);
  EXPECT_LT(disk_bytes(), full / 8);
  EXPECT_LT(*machine_->reader()->approximate_bytes(), full / 8);
  EXPECT_EQ(pass(120), 0u) << "and then it rests";
}

TEST_F(GarbageTest, PartOfTheKeys_IsFreedWithoutRewritingAllOthers) {
  put(0, 10'000);
  ASSERT_TRUE(db().CompactRange({}, nullptr, nullptr).ok());
  const uint64_t full = disk_bytes();
  erase(5'000, 6'500);
  // Far from the others, and in the same file.
  erase(0, 1);
  erase(9'999, 10'000);
  EXPECT_LT(pass(10), full / 2);
  EXPECT_LT(disk_bytes(), full * 88 / 100);
  EXPECT_EQ(count(), 8'498u);
}

TEST_F(GarbageTest, LargeValuesAmongManySmallOnes_AreFreed) {
  put(0, 2'000, 1);
  put(2'000, 2'002, 100'000);
  put(2'002, 2'100, 1);
  const uint64_t full = flushed_bytes();
  erase(2'000, 2'002);
  pass(10);
  EXPECT_LT(disk_bytes(), full / 4);
}

class ForgottenRequestsTest : public GarbageTest {
 protected:
  void SetUp() override {
    GarbageTest::SetUp();
    std::vector<SharedBytes> puts(1'000);
    for (SharedBytes& command : puts) command = encode_put("k", "v", {.token = noise(32)});
    testing::outcomes_of(*machine_, puts, WallTime(1'000));
    ASSERT_TRUE(testing::commit(*engine_).is_ok());
    ASSERT_TRUE(db().CompactRange({}, nullptr, nullptr).ok());
    full_ = disk_bytes();
    testing::outcomes_of(*machine_, {encode_put("k", "v", {.token = "late"})},
                         WallTime(100'000'000));
    ASSERT_TRUE(testing::commit(*engine_).is_ok());
    // A start grants the credit for the compaction.
    flushed_bytes();
    machine_.reset();
    engine_.reset();
    GarbageTest::SetUp();
  }

  uint64_t full_ = 0;
};

TEST_F(ForgottenRequestsTest, AreLeftToOrdinaryCompactions_ForTenMinutes) {
  EXPECT_EQ(pass(590), 0u);
  pass(60);
  EXPECT_LT(disk_bytes(), full_ / 4);
}

TEST_F(ForgottenRequestsTest, OnAFullDisk_AreFreedAtOnce) {
  engine_->reclaim(/*urgent=*/true, cancelled_);
  EXPECT_LT(disk_bytes(), full_ / 4);
}

TEST_F(GarbageTest, TrickleOfDeletions_CausesNoFlushAndNoCompaction) {
  put(0, 4'000);
  flushed_bytes();
  uint64_t written = 0;
  for (int i = 0; i < 80; ++i) {
    erase(i * 47, i * 47 + 1);
    written += pass(i % 2 == 0 ? 2 : 6);
  }
  EXPECT_EQ(written, 0u);
}

TEST_F(GarbageTest, SteadyQueue_RewritesOnlyAMultipleOfWhatItDeletes) {
  put(0, 3'000);
  const uint64_t full = flushed_bytes();
  uint64_t written = 0;
  for (int i = 3'000; i < 6'000; i += 50) {
    put(i, i + 50);
    erase(i - 3'000, i - 2'950);
    written += pass(8);
  }
  EXPECT_GT(written, 0u);
  EXPECT_LT(written, 6 * full) << "it has deleted as much as it has";
  EXPECT_LT(disk_bytes(), full * 3 / 2);
}

// Each tombstone seems to hide one of the large values around it, but hides nothing.
TEST_F(GarbageTest, ShortLivedKeysAmongLargeValues_DoNotRewriteThemAgainAndAgain) {
  put(0, 100, 20'000);
  const uint64_t full = flushed_bytes();
  uint64_t written = 0;
  for (int round = 0; round < 10; ++round) {
    for (int i = 0; i < 100; ++i)
      write({encode_put(key(i) + "/lock", ""), encode_delete(key(i) + "/lock")});
    ASSERT_TRUE(engine_->flush().is_ok());
    written += pass(8);
  }
  EXPECT_LT(written, 3 * full);
}

TEST_F(GarbageTest, RowsThatASnapshotReads_AreFreedAfterIt_AndNotRewrittenBefore) {
  put(0, 3'000);
  const uint64_t full = flushed_bytes();
  auto reader = machine_->snapshot();
  write({encode_delete_range("", "")});
  flushed_bytes();
  EXPECT_EQ(pass(60), 0u);
  reader->reset();
  pass(40);
  EXPECT_LT(disk_bytes(), full / 8);
}

TEST_F(GarbageTest, HeadOfAQueue_IsCheapAgain) {
  put(0, 3'001, 1);
  erase(0, 3'000);
  EXPECT_GT(steps_to_head("k"), 1'000u);
  pass(10);
  EXPECT_EQ(steps_to_head("k"), 0u);
}

TEST_F(GarbageTest, HeadOfAQueue_TooSmallForAFlush_IsClearedIfReadsSufferEnough) {
  put(100'000, 100'030, 50'000);
  flushed_bytes();
  pass(10);
  put(0, 1'501, 1);
  erase(0, 1'500);
  pass(60);
  ASSERT_GT(steps_to_head("k"), 1'000u);
  pass(60);
  for (int i = 0; i < 400; ++i) ASSERT_GT(steps_to_head("k"), 1'000u);
  pass(2);
  EXPECT_EQ(steps_to_head("k"), 0u);
}

TEST_F(GarbageTest, DeletionOfARange_LeavesDeletedKeysToThePool) {
  put(0, 3'000, 1);
  erase(0, 2'990);
  const SharedBytes again = encode_put(key(5), "again");
  const SharedBytes one = encode_delete(key(2'995));
  const SharedBytes all = encode_delete_range("k", "l");
  const LogIndex at = machine_->applied_index();
  const std::vector<Command> commands{{at + 1, Term(1), again.view()},
                                      {at + 2, Term(1), one.view()},
                                      {at + 3, Term(1), all.view()}};
  StateMachine::Prefetch prefetch = machine_->prefetch(commands);
  ASSERT_EQ(prefetch.commands, 3u);
  prefetch.reads();
  const StepCount steps;
  write({again, one, all});
  EXPECT_EQ(steps.rows(), 0u);
  EXPECT_EQ(count(), 0u);
}

TEST_F(GarbageTest, ManyColdKeys_NeighboursOrNot_AreReadAsTheyAre) {
  put(0, 2'000, 20);
  erase(0, 2'000, 50);
  for (const auto& [first, step] : {std::pair(0, 1), std::pair(500, 3)}) {
    restart();
    std::vector<std::string> keys;
    for (int i = 0; i < 400; ++i) keys.push_back(key(first + i * step));
    Transaction transaction;
    for (const std::string& name : keys)
      transaction.then.push_back({Operation::Kind::kDelete, name});
    const SharedBytes payload = encode_transaction(transaction);
    const Command command{machine_->applied_index() + 1, Term(1), payload.view()};
    StateMachine::Prefetch prefetch = machine_->prefetch({&command, 1});
    ASSERT_NE(prefetch.reads, nullptr);
    prefetch.reads();
    const Outcome outcome = testing::outcomes_of(*machine_, {payload}).front();
    ASSERT_TRUE(testing::commit(*engine_).is_ok());
    for (int i = 0; i < 400; ++i) {
      ASSERT_EQ(outcome.results.at(static_cast<size_t>(i)).found, (first + i * step) % 50 != 0)
          << i;
    }
  }
}

TEST_F(GarbageTest, FileThatDoesNotNameItsTombstones_IsFreedToo) {
  put(0, 900);
  const uint64_t full = flushed_bytes();
  const rocksdb::Options plain =
      make_rocks_options(options(), std::make_shared<RocksListener>(options().write_buffer_bytes));
  machine_.reset();
  engine_.reset();
  {
    rocksdb::Options without_listener = plain;
    without_listener.listeners.clear();
    std::unique_ptr<rocksdb::DB> raw;
    ASSERT_TRUE(open_rocks(without_listener, dir_.path(), raw).ok());
    const TabletPrefix data(TabletId(1), Space::kData);
    ASSERT_TRUE(
        raw->DeleteRange({}, raw->DefaultColumnFamily(), data.with("k"), data.with("l")).ok());
    ASSERT_TRUE(raw->Flush({}).ok());
  }
  SetUp();
  ASSERT_EQ(count(), 0u);
  pass(10);
  EXPECT_LT(disk_bytes(), full / 8);
  EXPECT_GT(CoverageMark::hits_of("kv: a file is rewritten to find its tombstones"), 0u);
}

TEST_F(GarbageTest, Compaction_ThatWouldNotFit_WaitsUntilTheDiskIsLow) {
  put(0, 900);
  const uint64_t full = flushed_bytes();
  erase(0, 900, 2);
  disk_->set_free_bytes(full / 2);
  pass(60);
  EXPECT_GE(disk_bytes(), full);
  engine_->reclaim(true, cancelled_);
  EXPECT_LT(disk_bytes(), full * 2 / 3);
}

TEST_F(GarbageTest, Cancelled_CompactsNothing) {
  put(0, 900);
  const uint64_t full = flushed_bytes();
  erase(0, 900);
  cancelled_ = true;
  pass(10);
  EXPECT_GE(disk_bytes(), full);
}

TEST_F(GarbageTest, SplitKey_OfARangeThatIsMostlyInFiles_DoesNotFlush) {
  put(0, 900);
  flushed_bytes();
  put(900, 901);
  EXPECT_THAT(machine_->reader()->split_key()->value(),
              ::testing::AllOf(::testing::Gt(key(350)), ::testing::Lt(key(550))));
  EXPECT_EQ(machine_->durable_index(), LogIndex(900));
}

TEST(TombstoneSpans, Bytes_AreThoseOfTheFormat) {
  using namespace std::string_view_literals;
  const std::vector<TombstoneSpan> spans{{"a", "bc", 7}};
  const std::string_view bytes = "\1\7\0\0\0\0\0\0\0\1\0\0\0a\2\0\0\0bc"sv;
  EXPECT_EQ(encode_tombstones(spans), bytes);
  EXPECT_EQ(decode_tombstones(bytes), spans);
  EXPECT_FALSE(decode_tombstones(bytes.substr(0, bytes.size() - 1)));
  EXPECT_FALSE(decode_tombstones(encode_tombstones({{"b", "a", 1}})));
  EXPECT_FALSE(decode_tombstones("\2"));
}

TEST(TombstoneSpans, ManyLongKeys_AreCoveredByAFewShortSpans) {
  const std::unique_ptr<rocksdb::TablePropertiesCollector> collector(
      make_tombstone_collector()->CreateTablePropertiesCollector({}));
  std::vector<std::string> keys;
  for (uint64_t i = 0; i < 5'000; ++i) {
    keys.push_back(TabletPrefix(TabletId(1 + i / 20), Space::kData)
                       .with(std::to_string(10'000 + i) + std::string(500, '\xff')));
    ASSERT_TRUE(collector->AddUserKey(keys.back(), {}, rocksdb::kEntryDelete, 1, 0).ok());
  }
  rocksdb::UserCollectedProperties properties;
  ASSERT_TRUE(collector->Finish(&properties).ok());
  const std::string& bytes = properties.at(std::string(kTombstonesProperty));
  EXPECT_LT(bytes.size(), 20'000u);
  const std::vector<TombstoneSpan> spans = decode_tombstones(bytes).value();
  EXPECT_GT(spans.size(), 30u);
  for (const std::string& key : keys) {
    ASSERT_TRUE(std::ranges::any_of(
        spans, [&](const TombstoneSpan& span) { return span.begin <= key && key < span.end; }));
  }
}

}  // namespace
}  // namespace multiraft::kv
