// How much space the database uses on a small disk.

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>

#include "base/limits.h"
#include "kv/testing/snapshots.h"

namespace multiraft::kv {
namespace {

TEST(RocksSpace, EmptyEngine_TakesLittleOfTheDisk) {
  const testing::TempDir dir;
  auto engine = make_rocksdb_engine(testing::small_rocks(dir.path()));
  ASSERT_TRUE(engine.is_ok()) << engine.status().to_string();
  uint64_t allocated = 0;
  for (const auto& entry : std::filesystem::directory_iterator(dir.path())) {
    struct stat file = {};
    // In the background RocksDB removes files that it needed for the start.
    if (::stat(entry.path().c_str(), &file) != 0) continue;
    allocated += static_cast<uint64_t>(file.st_blocks) * 512;
  }
  EXPECT_GT(allocated, 0u);
  EXPECT_LT(allocated, 512 * limits::kKiB);
}

}  // namespace
}  // namespace multiraft::kv
