#include "server/memory_plan.h"

#include <gtest/gtest.h>

#include "host/options.h"

namespace multiraft::server {
namespace {

TEST(MemoryPlan, AllLimitsOfAllWorkers_FitIntoTheNode) {
  for (uint64_t total = 512 * limits::kMiB; total < (uint64_t{1} << 41); total += total / 3) {
    const MemoryPlan plan = plan_for_memory(total);
    for (uint32_t workers = 1; workers <= plan.workers_max; ++workers) {
      const uint64_t buffers = 3 * host::worker_share(plan.buffer_bytes, workers) * workers;
      EXPECT_LE(buffers + plan.block_cache_bytes + plan.watch_history_bytes + plan.http_bytes,
                total * 11 / 16)
          << total << ", " << workers;
    }
  }
}

TEST(MemoryPlan, TinyMachine_StillTakesTheLargestCommand) {
  const MemoryPlan plan = plan_for_memory(limits::kMiB);
  EXPECT_EQ(plan.workers_max, 1u);
  EXPECT_GT(host::worker_share(plan.buffer_bytes, 8), 2 * limits::kProposalBytesMax);
}

}  // namespace
}  // namespace multiraft::server
