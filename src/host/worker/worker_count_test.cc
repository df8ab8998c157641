#include "host/worker/worker_count.h"

#include <gtest/gtest.h>

#include <vector>

#include "env/sim/sim_file_system.h"

namespace multiraft::host {
namespace {

TEST(WorkerCount, Group_IsOnTheSameWorkerForGood) {
  // The log exists already: with another number of workers all of its groups would be lost.
  std::vector<uint32_t> workers;
  for (uint64_t group = 0; group < 12; ++group) {
    workers.push_back(worker_of_group(GroupId(group), 4));
  }
  EXPECT_EQ(workers, (std::vector<uint32_t>{0, 0, 3, 2, 1, 1, 3, 1, 3, 1, 1, 0}));
  EXPECT_EQ(worker_of_group(GroupId(uint64_t{1} << 63), 64), 19u);
}

TEST(WorkerCount, StateDirectory_KeepsTheNumberThatItWasMadeWith) {
  env::SimFileSystem disk;
  ASSERT_TRUE(disk.create_directories("state"));
  EXPECT_EQ(*log_count(disk, "state"), 1u);
  ASSERT_TRUE(disk.write_file_atomically("state/log/workers", "3\n"));
  EXPECT_EQ(*log_count(disk, "state"), 3u);
  ASSERT_TRUE(disk.write_file_atomically("state/log/workers", "none\n"));
  EXPECT_EQ(log_count(disk, "state").status().code(), StatusCode::kCorruption);
}

TEST(WorkerCount, ThatIsMissingBesideALog_IsNotGuessed) {
  env::SimFileSystem disk;
  ASSERT_TRUE(disk.create_directories(log_directory_of("state", 0)));
  EXPECT_EQ(log_count(disk, "state").status().code(), StatusCode::kCorruption);
  EXPECT_FALSE(*disk.exists("state/log/workers"));
}

}  // namespace
}  // namespace multiraft::host
