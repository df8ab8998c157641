#include "server/memory_plan.h"

#include <gtest/gtest.h>

#include <set>
#include <vector>

#include "admission/divided_limit.h"
#include "base/worker_budgets.h"
#include "host/options.h"

namespace multiraft::server {
namespace {

std::vector<uint64_t> legal_sizes() {
  std::vector<uint64_t> sizes;
  for (uint64_t total = 512 * limits::kMiB; total < (uint64_t{1} << 52); total += total / 13) {
    sizes.push_back(total);
  }
  return sizes;
}

/// What the parent allows to a tenant that holds much memory itself.
uint64_t unreserved(const MemoryPlan& plan) {
  return plan.parent_bytes() - plan.parent_bytes() / admission::DividedLimit::kReserveDivisor;
}

TEST(MemoryPlan, Table_HasOneNamedRowForEachBudget) {
  std::set<std::string_view> names;
  for (const BudgetRow& row : budget_table()) {
    EXPECT_EQ(static_cast<size_t>(row.budget), names.size());
    names.insert(row.name);
  }
  EXPECT_EQ(names.size(), kBudgetCount);
}

TEST(MemoryPlan, AllLimitsOfAllWorkers_FitIntoTheNode) {
  for (const uint64_t total : legal_sizes()) {
    const MemoryPlan plan(total);
    EXPECT_EQ(plan.excess_bytes(), 0u);
    for (uint32_t workers = 1; workers <= 64; ++workers) {
      uint64_t fixed = 0;
      BudgetBytes full;
      for (const BudgetRow& row : budget_table()) {
        full[row.budget] = plan.limit(row.budget, workers);
        if (row.kind == BudgetKind::kFixed) fixed += full[row.budget];
      }
      EXPECT_LE(fixed + std::min(full.in_parent(), plan.parent_bytes()) + plan.margin_bytes(),
                total)
          << total << ", " << workers;
    }
  }
}

TEST(MemoryPlan, CachesGrowWithTheDisk_AndStillFitIntoTheNode) {
  for (const uint64_t total : legal_sizes()) {
    const MemoryPlan small(total);
    const MemoryPlan large(total, 0, 0, /*disk_scale=*/16);
    EXPECT_EQ(large.excess_bytes(), 0u) << total;
    EXPECT_GE(large.bytes(Budget::kBlockCache), small.bytes(Budget::kBlockCache)) << total;
    EXPECT_GE(large.bytes(Budget::kWatchHistory), small.bytes(Budget::kWatchHistory)) << total;
  }
  const uint64_t total = uint64_t{64} << 30;
  EXPECT_GT(MemoryPlan(total, 0, 0, 16).bytes(Budget::kBlockCache),
            2 * MemoryPlan(total).bytes(Budget::kBlockCache));
}

TEST(MemoryPlan, OneFullBudget_DoesNotUseUpTheParent) {
  for (const uint64_t total : legal_sizes()) {
    const MemoryPlan plan(total);
    for (const BudgetRow& row : budget_table()) {
      EXPECT_LT(plan.limit(row.budget, plan.workers_max()), unreserved(plan))
          << total << ", " << row.name;
    }
  }
}

TEST(MemoryPlan, IdleClients_LeaveRoomForTheLargestValue_WithAnyCache) {
  for (const uint64_t total : legal_sizes()) {
    for (const uint64_t cache : {uint64_t{0}, limits::kMiB, 2 * total}) {
      const MemoryPlan plan(total, cache);
      uint64_t lasting = 0;
      for (const BudgetRow& row : budget_table()) {
        if (row.kind == BudgetKind::kLasting) lasting += plan.limit(row.budget, 64);
      }
      EXPECT_LT(lasting + limits::kHttpBodyBytesMax, unreserved(plan)) << total << ", " << cache;
      EXPECT_EQ(plan.excess_bytes() > 0, cache > total);
    }
  }
}

TEST(MemoryPlan, Limits_AreThoseThatTheWorkersEnforce) {
  for (const uint64_t total : legal_sizes()) {
    const MemoryPlan plan(total);
    for (const uint32_t workers : {1u, 3u, 64u}) {
      const auto each = make_worker_budgets(workers, plan.request_bytes_per_worker(),
                                            plan.bytes(Budget::kRequests));
      EXPECT_EQ(std::set(each.begin(), each.end()).size() * each[0]->total(),
                plan.limit(Budget::kRequests, workers));
      host::HostOptions options;
      options.workers = workers;
      options.buffer_bytes = plan.bytes(Budget::kWritesInProgress);
      options.log_cache_bytes = plan.bytes(Budget::kLogCache);
      EXPECT_EQ(options.worker_log_cache_bytes() * workers, plan.limit(Budget::kLogCache, workers));
      for (const Budget buffer :
           {Budget::kWaitingWrites, Budget::kWritesInProgress, Budget::kSendQueues}) {
        EXPECT_EQ(options.worker_buffer_bytes() * workers, plan.limit(buffer, workers));
      }
    }
  }
}

TEST(MemoryPlan, Memtables_GrowWithTheMemory_UpToALimit) {
  EXPECT_EQ(MemoryPlan(512 * limits::kMiB).memtable_bytes(), 16 * limits::kMiB);
  EXPECT_EQ(MemoryPlan(3'072 * limits::kMiB).memtable_bytes(), 64 * limits::kMiB);
  EXPECT_EQ(MemoryPlan(uint64_t{1} << 40).memtable_bytes(), 128 * limits::kMiB);
}

TEST(MemoryPlan, LargerMemtablesByFlag_AreTakenFromTheParent) {
  const MemoryPlan usual(8'192 * limits::kMiB);
  const MemoryPlan raised(8'192 * limits::kMiB, 0, 512 * limits::kMiB);
  EXPECT_EQ(raised.memtable_bytes(), 512 * limits::kMiB);
  EXPECT_EQ(usual.parent_bytes() - raised.parent_bytes(), 3 * 384 * limits::kMiB);
  EXPECT_EQ(raised.excess_bytes(), 0u);
}

TEST(MemoryPlan, TinyMachine_StillTakesTheLargestCommand) {
  const MemoryPlan plan(limits::kMiB);
  EXPECT_EQ(plan.workers_max(), 1u);
  EXPECT_GT(plan.limit(Budget::kWritesInProgress, 8) / 8, 2 * limits::kProposalBytesMax);
  EXPECT_GT(unreserved(plan), plan.limit(Budget::kRequests, 1));
}

}  // namespace
}  // namespace multiraft::server
