// The engine with many table files, after a restart, with a cold cache.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "kv/rocks/rocks_get.h"
#include "kv/rocks/rocks_open.h"
#include "kv/rocks/rocks_witnesses.h"
#include "kv/testing/rocks_fixture.h"

namespace multiraft::kv {
namespace {

class AgedRocks : public testing::RocksTest {
 protected:
  static constexpr int kKeys = 2'500;

  /// Installing a snapshot leaves many small files in one level, without waiting for compactions.
  void SetUp() override {
    start();
    auto source = testing::open_group(*engine_, 2);
    fill(*source, kKeys, 1'000);
    machine_ = testing::open_group(*engine_);
    ASSERT_TRUE(testing::restore(*machine_, testing::take_snapshot(*source, 64 * 1'024)));
    ASSERT_TRUE(engine_->flush());
    source.reset();
    machine_.reset();
    ASSERT_GT(tables().size(), 100u);
    start_again();
  }
  void start_again() {
    engine_.reset();
    start();
    machine_ = testing::open_group(*engine_);
  }
  std::vector<std::filesystem::path> tables() const {
    std::vector<std::filesystem::path> paths;
    for (const auto& entry : std::filesystem::directory_iterator(dir_.path())) {
      if (entry.path().extension() == ".sst") paths.push_back(entry.path());
    }
    std::sort(paths.begin(), paths.end());
    return paths;
  }
};

TEST_F(AgedRocks, CachedGet_OfFilesThatAreNotOpen_FindsTheKeyOrAsksForTheDisk) {
  int cold = 0;
  for (int i = 0; i < kKeys; ++i) {
    const auto value = machine_->get(key(i), ReadTier::kCached);
    if (value) {
      EXPECT_TRUE(value->has_value()) << key(i);
    } else {
      ASSERT_EQ(value.status().code(), StatusCode::kUnavailable) << value.status().to_string();
      ++cold;
    }
  }
  EXPECT_GT(cold, kKeys / 2);
}

TEST_F(AgedRocks, Deletes_OfKeysInFilesThatAreNotOpen_FindThem) {
  for (int i = 0; i < kKeys; i += 10) {
    const SharedBytes command = encode_delete(key(i));
    const Command entry{machine_->applied_index() + 1, Term(1), command.view()};
    (void)machine_->prefetch({&entry, 1});
    EXPECT_THAT(testing::run(*engine_, *machine_, {command}),
                ::testing::ElementsAre(ResultCode::kApplied));
  }
  EXPECT_EQ(testing::contents_of(*machine_).size(), size_t{kKeys - kKeys / 10});
}

TEST_F(AgedRocks, CachedPages_AtTheEndOfEachFile_LeaveOutNoKey) {
  int keys = 0;
  std::string start;
  for (bool more = true; more;) {
    ScanRequest request{.start = start, .items_max = 1, .tier = ReadTier::kCached};
    Result<ScanPage> page = machine_->scan(request);
    request.tier = ReadTier::kAny;
    if (!page) page = machine_->scan(request);
    ASSERT_TRUE(page) << page.status().to_string();
    for (const KvItem& item : page->items) ASSERT_EQ(item.key, key(keys++));
    more = page->next.has_value();
    start = page->next.value_or("");
  }
  EXPECT_EQ(keys, kKeys);
}

TEST_F(AgedRocks, FlippedBit_InTheFirstBlockOfAFile_FailsSnapshotsAndCounts) {
  machine_.reset();
  engine_.reset();
  for (const std::filesystem::path& table : tables()) {
    std::fstream file(table, std::ios::in | std::ios::out | std::ios::binary);
    std::string head(64, '\0');
    file.read(head.data(), static_cast<std::streamsize>(head.size()));
    if (head.find("k001") == std::string::npos) continue;
    file.seekg(200);
    const char flipped = static_cast<char>(file.get() ^ 1);
    file.seekp(200).put(flipped);
  }
  start_again();
  EXPECT_EQ(machine_->scan({.count_only = true}).status().code(), StatusCode::kCorruption);
  EXPECT_EQ(machine_->hash().status().code(), StatusCode::kCorruption);
  const auto reader = machine_->snapshot();
  ASSERT_TRUE(reader);
  std::string chunk;
  EXPECT_EQ((*reader)->next(SIZE_MAX, chunk).code(), StatusCode::kCorruption);
}

/// A bare database with the files [a, b], [c, d] and [e, f] of one group, of which d is deleted.
class Witnesses : public ::testing::Test {
 protected:
  void SetUp() override {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.disable_auto_compactions = true;
    ASSERT_TRUE(open_rocks(options, dir_.path(), db_).ok());
    for (const std::string_view file : {"ab", "cd", "ef"}) {
      for (const char row : file) ASSERT_TRUE(db_->Put({}, prefix_.with({&row, 1}), "new").ok());
      ASSERT_TRUE(db_->Flush({}).ok());
    }
    ASSERT_TRUE(db_->Delete({}, prefix_.with("d")).ok());
  }
  /// Checks a walk that returns one row for each letter.
  StatusCode check(std::string_view rows, std::string_view from = {},
                   std::string_view stored = "new") {
    StatePosition state;
    state.tablet = TabletId(1);
    WalkCheck walk(*db_, {}, borders_.current(*db_), state, Space::kData, from);
    for (const char& row : rows) {
      if (Status status = walk.saw({Space::kData, {&row, 1}, stored}); !status)
        return status.code();
    }
    return walk.ended().code();
  }

  const TabletPrefix prefix_{TabletId(1), Space::kData};
  testing::TempDir dir_;
  std::unique_ptr<rocksdb::DB> db_;
  TableBorders borders_;
};

TEST_F(Witnesses, WholeWalk_Passes_AlsoWhenItIsResumed) {
  EXPECT_EQ(check("abcef"), StatusCode::kOk);
  EXPECT_EQ(check("ef", "cc"), StatusCode::kOk);
}

TEST_F(Witnesses, WalkThatLosesAFile_Fails) {
  EXPECT_EQ(check("abc"), StatusCode::kCorruption);
  EXPECT_EQ(check("abef"), StatusCode::kCorruption);
  EXPECT_EQ(check(""), StatusCode::kCorruption);
}

TEST_F(Witnesses, WalkThatShowsOlderRows_Fails) {
  EXPECT_EQ(check("abcdef"), StatusCode::kCorruption);
  EXPECT_EQ(check("abcef", {}, "old"), StatusCode::kCorruption);
}

TEST_F(Witnesses, NewFile_IsAWitnessOfLaterWalks) {
  ASSERT_EQ(check("abcef"), StatusCode::kOk);
  ASSERT_TRUE(db_->Put({}, prefix_.with("g"), "new").ok());
  ASSERT_TRUE(db_->Flush({}).ok());
  EXPECT_EQ(check("abcef"), StatusCode::kCorruption);
}

TEST_F(Witnesses, EmptyRow_IsNeverTakenForAMissingKey) {
  ASSERT_TRUE(db_->Put({}, "empty", "").ok());
  rocksdb::PinnableSlice row;
  rocksdb::ReadOptions options;
  EXPECT_TRUE(get_row(*db_, options, "empty", row).IsCorruption());
  options.read_tier = rocksdb::kBlockCacheTier;
  EXPECT_TRUE(get_row(*db_, options, "empty", row).IsIncomplete());
}

}  // namespace
}  // namespace multiraft::kv
