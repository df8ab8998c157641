#include "backup/balance_wait.h"

#include <gtest/gtest.h>

namespace multiraft::backup {
namespace {

class BalanceWaitTest : public ::testing::Test {
 protected:
  using Verdict = BalanceWait::Verdict;

  Verdict after(int64_t seconds) {
    now_ = now_ + seconds * env::kSecond;
    return wait_.observe(placement_, now_);
  }

  env::MonotonicTime now_;
  BalanceWait wait_{now_};
  PlacementAnswer placement_{.replicas = {36, 36, 36, 0, 0, 0}};
};

TEST_F(BalanceWaitTest, PlacementThatBeginsLate_IsAwaitedUntilTheNodesAreEven) {
  EXPECT_EQ(after(0), Verdict::kWait);
  EXPECT_EQ(after(10), Verdict::kWait);
  EXPECT_EQ(wait_.describe(), "the nodes have 0 to 36 replicas");
  placement_.moves = 2;
  for (uint64_t moved = 1; moved <= 17; ++moved) {
    placement_.replicas = {36 - moved, 36 - moved, 36 - moved, moved, moved, moved};
    EXPECT_EQ(after(0), Verdict::kWait);
    EXPECT_EQ(after(30), Verdict::kWait);
  }
  placement_.moves = 0;
  EXPECT_EQ(after(1), Verdict::kWait);
  EXPECT_EQ(after(1), Verdict::kSettled);
}

TEST_F(BalanceWaitTest, NodesThatStayUneven_AreAcceptedAfterAWhile) {
  EXPECT_EQ(after(0), Verdict::kWait);
  EXPECT_EQ(after(15), Verdict::kSettled);
}

TEST_F(BalanceWaitTest, RuleThatCannotBeMet_IsAcceptedAfterAWhile) {
  placement_ = {.unmet_ranges = 1, .replicas = {1, 1}};
  EXPECT_EQ(after(0), Verdict::kWait);
  EXPECT_EQ(after(1), Verdict::kWait);
  EXPECT_EQ(after(2), Verdict::kSettled);
}

TEST_F(BalanceWaitTest, StuckMove_IsGivenUp) {
  placement_.moves = 1;
  EXPECT_EQ(after(0), Verdict::kWait);
  EXPECT_EQ(after(60), Verdict::kGivenUp);
}

TEST_F(BalanceWaitTest, PlacementThatCannotPlan_IsGivenUp_WithItsReason) {
  placement_.waiting = "3 of 6 nodes are unreachable";
  EXPECT_EQ(after(0), Verdict::kWait);
  EXPECT_EQ(after(15), Verdict::kGivenUp);
  EXPECT_EQ(wait_.describe(), placement_.waiting);
}

TEST_F(BalanceWaitTest, EndlessMoves_AreGivenUp) {
  for (int minute = 1; minute <= 30; ++minute) {
    ++placement_.moves;
    EXPECT_EQ(after(60), minute < 30 ? Verdict::kWait : Verdict::kGivenUp);
  }
}

TEST_F(BalanceWaitTest, PlacementThatDoesNotBalance_IsNotAwaited) {
  placement_.is_enabled = false;
  EXPECT_EQ(after(0), Verdict::kWait);
  EXPECT_EQ(after(1), Verdict::kSettled);
  placement_ = {.is_paused = true, .replicas = {9, 0}};
  EXPECT_EQ(after(0), Verdict::kSettled);
  placement_ = {.unmet_ranges = 9, .replicas = {9}};
  EXPECT_EQ(after(0), Verdict::kSettled);
}

}  // namespace
}  // namespace multiraft::backup
