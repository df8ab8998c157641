#include "kv/rocks/rocks_memtable.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <atomic>
#include <iterator>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "kv/rocks/rocks_open.h"

namespace multiraft::kv {
namespace {

using Rows = std::map<std::string, std::string>;

/// Keys that are prefixes of each other, with bytes on both sides of 0x80, with sizes that take
/// one, two or three bytes, and that differ only after eight more. The short ones come often.
std::string any_key(Prng& random) {
  constexpr size_t kStems[] = {0, 0, 5, 117};
  constexpr char kBytes[] = {'\0', 'a', '\x7f', '\x80', '\xff'};
  std::string key(random.chance(0.01) ? 16'374 : kStems[random.below(4)], 'a');
  for (uint64_t n = random.below(7); n > 0; --n) {
    key.append(random.chance(0.1) ? 9 : 1, kBytes[random.below(5)]);
  }
  return key;
}

class RocksMemtable : public ::testing::Test {
 protected:
  void SetUp() override {
    rocksdb::Options options;
    options.env = memory_.get();
    options.create_if_missing = true;
    use_hashed_memtable(options);
    ASSERT_TRUE(open_rocks(options, "/db", db_).ok());
  }

  void expect_rows(const rocksdb::Snapshot* snapshot, const Rows& rows) {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot;
    const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(options));
    const auto is_at = [&](Rows::const_iterator row) {
      if (row == rows.end()) return !it->Valid();
      return it->Valid() && it->key() == row->first && it->value() == row->second;
    };
    const auto before = [&](auto row) { return row == rows.begin() ? rows.end() : std::prev(row); };
    it->SeekToFirst();
    for (auto row = rows.begin(); row != rows.end(); ++row, it->Next()) ASSERT_TRUE(is_at(row));
    ASSERT_FALSE(it->Valid());
    it->SeekToLast();
    for (auto row = before(rows.end()); row != rows.end(); row = before(row), it->Prev()) {
      ASSERT_TRUE(is_at(row));
    }
    ASSERT_FALSE(it->Valid());

    for (int i = 0; i < 1'000; ++i) {
      const std::string key = any_key(random_);
      std::string found;
      ASSERT_EQ(db_->Get(options, key, &found).ok(), rows.contains(key));
      ASSERT_EQ(found, rows.contains(key) ? rows.at(key) : "");
      const bool forward = random_.chance(0.5);
      forward ? it->Seek(key) : it->SeekForPrev(key);
      auto row = forward ? rows.lower_bound(key) : before(rows.upper_bound(key));
      ASSERT_TRUE(is_at(row));
      while (row != rows.end() && random_.chance(0.7)) {
        const bool up = random_.chance(0.5);
        up ? it->Next() : it->Prev();
        row = up ? std::next(row) : before(row);
        ASSERT_TRUE(is_at(row));
      }
    }
  }

  Prng random_{1};
  std::unique_ptr<rocksdb::Env> memory_{rocksdb::NewMemEnv(rocksdb::Env::Default())};
  std::unique_ptr<rocksdb::DB> db_;
};

TEST_F(RocksMemtable, EveryVersion_IsFoundInOrder_BeforeAndAfterAFlush) {
  Rows rows;
  std::vector<std::pair<const rocksdb::Snapshot*, Rows>> versions{{db_->GetSnapshot(), rows}};
  expect_rows(nullptr, rows);
  for (int i = 1; i <= 10'000; ++i) {
    const std::string key = any_key(random_);
    if (random_.chance(0.002)) {
      const std::string end = key + '\x80';
      ASSERT_TRUE(db_->DeleteRange({}, db_->DefaultColumnFamily(), key, end).ok());
      rows.erase(rows.lower_bound(key), rows.lower_bound(end));
    } else if (random_.chance(0.2)) {
      ASSERT_TRUE(db_->Delete({}, key).ok());
      rows.erase(key);
    } else {
      rows[key] = std::to_string(i);
      ASSERT_TRUE(db_->Put({}, key, rows[key]).ok());
    }
    if (i % 2'000 == 0) versions.emplace_back(db_->GetSnapshot(), rows);
  }
  for (const auto& [snapshot, then] : versions) expect_rows(snapshot, then);
  // The flush checks the order with RocksDB's own comparison.
  EXPECT_TRUE(db_->Flush({}).ok());
  for (const auto& [snapshot, then] : versions) {
    expect_rows(snapshot, then);
    db_->ReleaseSnapshot(snapshot);
  }
}

TEST_F(RocksMemtable, MoreKeysThanTheTableTakes_AreFoundWithAllVersions) {
  rocksdb::Options options;
  options.env = memory_.get();
  options.create_if_missing = true;
  const size_t buffer_bytes = std::exchange(options.write_buffer_size, 4'096);
  use_hashed_memtable(options);
  options.write_buffer_size = buffer_bytes;
  ASSERT_TRUE(open_rocks(options, "/crowded", db_).ok());
  Rows rows;
  const auto write = [&](int count) {
    for (int i = 0; i < count; ++i) {
      const std::string key = any_key(random_);
      rows[key] = std::to_string(count + i);
      ASSERT_TRUE(db_->Put({}, key, rows[key]).ok());
    }
  };
  write(50);
  const Rows early = rows;
  const rocksdb::Snapshot* snapshot = db_->GetSnapshot();
  write(2'000);
  expect_rows(snapshot, early);
  expect_rows(nullptr, rows);
  db_->ReleaseSnapshot(snapshot);
  EXPECT_TRUE(db_->Flush({}).ok());
}

// Each batch adds a key and counts it, so every snapshot says how many keys it must have.
TEST_F(RocksMemtable, ReaderBesideWriters_SeesWholeBatches) {
  constexpr int kBatches = 10'000;
  std::atomic<int> writing = 2;
  const auto write = [&](const std::string& name) {
    for (int i = 1; i <= kBatches; ++i) {
      rocksdb::WriteBatch batch;
      EXPECT_TRUE(batch.Put("k" + std::to_string(i * 7'919 % kBatches) + name, "v").ok());
      EXPECT_TRUE(batch.Put(name, std::to_string(i)).ok());
      EXPECT_TRUE(db_->Write({}, &batch).ok());
    }
    --writing;
  };
  const std::jthread first(write, "a");
  const std::jthread second(write, "z");
  for (bool reverse = false, last = false; !last; reverse = !reverse) {
    last = writing == 0;
    rocksdb::ReadOptions options;
    options.snapshot = db_->GetSnapshot();
    int missing = 0;
    for (const char* name : {"a", "z"}) {
      std::string count;
      if (db_->Get(options, name, &count).ok()) missing += std::stoi(count) + 1;
    }
    const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(options));
    reverse ? it->SeekToLast() : it->SeekToFirst();
    for (; it->Valid(); reverse ? it->Prev() : it->Next()) --missing;
    db_->ReleaseSnapshot(options.snapshot);
    ASSERT_EQ(missing, 0);
  }
}

}  // namespace
}  // namespace multiraft::kv
