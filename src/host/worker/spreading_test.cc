#include "host/worker/spreading.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <vector>

namespace multiraft::host {
namespace {

using env::kMillisecond;
using env::kSecond;

/// A machine with a core for each thread.
class SpreadingTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kWorkers = 12;

  /// `percent`: what each worker needs of a thread.
  void run(int64_t ns, double percent) {
    for (const env::MonotonicTime end = now_ + ns; now_ < end;) {
      const int64_t step_ns = spreading_.interval_ns();
      std::vector<double> loads(use_.size());
      for (size_t i = 0; i < kWorkers; ++i) loads[spreading_.thread_of(i)] += percent / 100;
      for (size_t i = 0; i < use_.size(); ++i) {
        const auto used_ns =
            static_cast<int64_t>(std::min(loads[i], share_) * static_cast<double>(step_ns));
        use_[i].occupied_ns += used_ns;
        if (!blocks_) use_[i].cpu_ns += used_ns;
      }
      const uint32_t before = spreading_.threads();
      spreading_.observe(now_ = now_ + step_ns, use_);
      changes_ += spreading_.threads() != before ? 1 : 0;
    }
  }
  size_t threads_with_executors() const {
    std::set<size_t> threads;
    for (size_t i = 0; i <= kWorkers; ++i) threads.insert(spreading_.thread_of(i));
    return threads.size();
  }

  Spreading spreading_{kWorkers};
  std::vector<env::ThreadUse> use_{kWorkers + 1};
  env::MonotonicTime now_{kSecond};
  double share_ = 1;  ///< Of a core, for each thread.
  bool blocks_ = false;
  int changes_ = 0;
};

TEST_F(SpreadingTest, LoadThatFitsOneThread_StaysThereWithTheLog) {
  run(60 * kSecond, 6.5);
  EXPECT_EQ(changes_, 0);
  EXPECT_EQ(threads_with_executors(), 1U);
}

TEST_F(SpreadingTest, IdleNode_ThatNeedsAllCores_HasThemWithinHalfASecond) {
  run(10 * kSecond, 0);
  run(500 * kMillisecond, 100);
  EXPECT_EQ(spreading_.threads(), kWorkers);
  EXPECT_EQ(threads_with_executors(), kWorkers + 1);
}

TEST_F(SpreadingTest, SteadyLoad_OfAnySize_FindsOneNumberOfThreads) {
  for (int percent = 1; percent <= 100; ++percent) {
    run(40 * kSecond, percent);
    changes_ = 0;
    run(100 * kSecond, percent);
    EXPECT_EQ(changes_, 0) << percent;
  }
  run(40 * kSecond, 14);
  EXPECT_EQ(spreading_.threads(), 4U);
  run(40 * kSecond, 1);
  EXPECT_EQ(spreading_.threads(), 1U);
}

TEST_F(SpreadingTest, BurstsThatKeepReturning_StopTheGathering) {
  for (int burst = 0; burst < 100; ++burst) {
    if (burst == 10) changes_ = 0;
    run(kSecond, 12);
    run(5 * kSecond, 1);
  }
  EXPECT_EQ(changes_, 0);
  EXPECT_EQ(spreading_.threads(), 2U);
}

TEST_F(SpreadingTest, ThreadThatWaitsForAProcessor_GetsNoCompetitors) {
  share_ = 0.6;
  run(10 * kSecond, 100);
  EXPECT_EQ(spreading_.threads(), 1U);
}

TEST_F(SpreadingTest, TasksThatBlock_CountAsLoad) {
  blocks_ = true;
  run(500 * kMillisecond, 12);
  EXPECT_EQ(spreading_.threads(), 2U);
}

TEST_F(SpreadingTest, StuckWorker_KeepsItsThreadAlone_UntilItReturns) {
  use_[0].overdue_ns = Spreading::kStuckNs;
  use_[0].running = 5;
  run(60 * kSecond, 0);
  EXPECT_EQ(spreading_.thread_of(5), 0U);
  EXPECT_EQ(threads_with_executors(), kWorkers + 1);
  use_[0] = {};
  run(2 * kSecond, 0);
  EXPECT_EQ(spreading_.thread_of(0), 0U);
  EXPECT_EQ(threads_with_executors(), 1U);
}

TEST_F(SpreadingTest, ProcessThatStoodStill_IsNotStuck) {
  run(kSecond, 1);
  use_[0].overdue_ns = kSecond;
  spreading_.observe(now_ + kSecond, use_);
  EXPECT_EQ(spreading_.threads(), 1U);
}

}  // namespace
}  // namespace multiraft::host
