#include "kv/rocks/rocks_memtable.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <map>
#include <string>
#include <vector>

#include "base/prng.h"
#include "kv/rocks/rocks_open.h"

namespace multiraft::kv {
namespace {

using Rows = std::map<std::string, std::string>;

/// Keys that are prefixes of each other, with bytes on both sides of 0x80, and with sizes that take
/// one, two or three bytes.
std::string any_key(Prng& random) {
  constexpr size_t kStems[] = {0, 117, 16'374};
  constexpr char kBytes[] = {'\0', 'a', '\x7f', '\x80', '\xff'};
  std::string key(kStems[random.below(3)], 'a');
  for (uint64_t n = random.below(4); n > 0; --n) key += kBytes[random.below(5)];
  return key;
}

void expect_rows(rocksdb::DB& db, const rocksdb::Snapshot* snapshot, const Rows& rows) {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  const std::unique_ptr<rocksdb::Iterator> it(db.NewIterator(options));
  it->SeekToFirst();
  for (const auto& [key, value] : rows) {
    ASSERT_TRUE(it->Valid() && it->key() == key && it->value() == value);
    it->Next();
    std::string found;
    ASSERT_TRUE(db.Get(options, key, &found).ok());
    ASSERT_EQ(found, value);
  }
  EXPECT_FALSE(it->Valid());
}

TEST(RocksMemtable, EveryVersion_IsFoundInOrder_BeforeAndAfterAFlush) {
  const std::unique_ptr<rocksdb::Env> memory(rocksdb::NewMemEnv(rocksdb::Env::Default()));
  rocksdb::Options options;
  options.env = memory.get();
  options.create_if_missing = true;
  options.memtable_factory = make_memtable_factory();
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(open_rocks(options, "/db", db).ok());

  Prng random(1);
  Rows rows;
  std::vector<std::pair<const rocksdb::Snapshot*, Rows>> versions;
  for (int i = 1; i <= 1'000; ++i) {
    const std::string key = any_key(random);
    if (random.chance(0.2)) {
      ASSERT_TRUE(db->Delete({}, key).ok());
      rows.erase(key);
    } else {
      rows[key] = std::to_string(i);
      ASSERT_TRUE(db->Put({}, key, rows[key]).ok());
    }
    if (i % 100 == 0) versions.emplace_back(db->GetSnapshot(), rows);
  }
  for (const auto& [snapshot, then] : versions) expect_rows(*db, snapshot, then);
  // The flush checks the order with RocksDB's own comparison.
  EXPECT_TRUE(db->Flush({}).ok());
  for (const auto& [snapshot, then] : versions) {
    expect_rows(*db, snapshot, then);
    db->ReleaseSnapshot(snapshot);
  }
}

}  // namespace
}  // namespace multiraft::kv
