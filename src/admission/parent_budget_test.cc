#include "admission/parent_budget.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

#include "admission/accounts.h"
#include "admission/write_windows.h"
#include "env/sim/sim_environment.h"

namespace multiraft::admission {
namespace {

using limits::kMiB;

/// The requests and the waiting writes may each hold 48 MiB, and together 64 MiB.
class ParentBudgetTest : public ::testing::Test {
 protected:
  ParentBudgetTest() {
    parent_.start(64 * kMiB, [this] {
      ++sums_;
      return requests_->used() + windows_.waiting_bytes();
    });
  }

  StatusCode admit(const Account& account) {
    env_.advance(ParentBudget::kIntervalNs);
    return parent_.admit(account.tenant()).code();
  }
  /// Fills the tenant's window, and lets one more write of this size wait behind it.
  void queue_write(const Account& account, size_t bytes) {
    for (const size_t size : {size_t{0}, bytes}) {
      windows_.run(account, {GroupId(1), WriteWindows::kCostMax, size},
                   [this](const Status& status, WriteWindows::Slot slot) {
                     if (status) slots_.push_back(std::move(slot));
                   });
    }
  }

  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_ = env_.start_executor("worker");
  const std::shared_ptr<Tenants> tenants_ = std::make_shared<Tenants>();
  const std::shared_ptr<Supply> requests_ = std::make_shared<Supply>(48 * kMiB);
  Accounts accounts_{tenants_, requests_};
  WriteWindows windows_{*executor_, env_.clock(), 48 * kMiB};
  ParentBudget parent_{env_.clock()};
  const Account greedy_ = accounts_.for_user("greedy");
  const Account modest_ = accounts_.for_user("modest");
  std::vector<WriteWindows::Slot> slots_;
  int sums_ = 0;
};

TEST_F(ParentBudgetTest, BudgetsWithRoom_WhoseSumHasNone_RefuseNewRequestsUntilARelease) {
  Charge held = *greedy_.charge(32 * kMiB);
  EXPECT_EQ(admit(greedy_), StatusCode::kOk);
  queue_write(greedy_, 32 * kMiB);
  EXPECT_EQ(admit(modest_), StatusCode::kOverloaded);
  EXPECT_EQ(parent_.refusals(), 1U);
  EXPECT_EQ(modest_.tenant().usage().denials[static_cast<size_t>(Resource::kMemory)], 1U);
  held.reset();
  EXPECT_EQ(admit(greedy_), StatusCode::kOk);
}

TEST_F(ParentBudgetTest, OneFullBudget_RefusesNothing) {
  const Account client = accounts_.for_client();
  const Charge held = *client.charge(requests_->total());
  EXPECT_EQ(admit(client), StatusCode::kOk);
}

TEST_F(ParentBudgetTest, AcceptedWork_GetsMemoryAndFinishes_WhileTheSumIsUsedUp) {
  const Charge held = *greedy_.charge(32 * kMiB);
  queue_write(greedy_, 32 * kMiB);
  ASSERT_EQ(admit(greedy_), StatusCode::kOverloaded);
  EXPECT_TRUE(greedy_.charge(8 * kMiB));
  EXPECT_TRUE(accounts_.background().charge(kMiB));
  WriteWindows::Slot first = std::move(slots_.front());
  windows_.finish(std::move(first));
  EXPECT_EQ(slots_.size(), 2U);
  EXPECT_EQ(admit(greedy_), StatusCode::kOk);
}

TEST_F(ParentBudgetTest, WritesOfAClientThatHasGone_StopCounting) {
  const Charge held = *greedy_.charge(32 * kMiB);
  queue_write(greedy_, 32 * kMiB);
  ASSERT_EQ(admit(modest_), StatusCode::kOverloaded);
  greedy_.end();
  env_.advance(WriteWindows::kWaitNsMax / 2);
  EXPECT_EQ(admit(modest_), StatusCode::kOk);
}

TEST_F(ParentBudgetTest, LastSixteenth_IsLeftToModestTenants) {
  const Charge held = *greedy_.charge(32 * kMiB);
  queue_write(greedy_, 29 * kMiB);
  EXPECT_EQ(admit(greedy_), StatusCode::kOverloaded);
  EXPECT_EQ(admit(modest_), StatusCode::kOk);
}

TEST_F(ParentBudgetTest, RequestsOfOneInterval_ShareOneSum) {
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(parent_.admit(modest_.tenant()));
  EXPECT_EQ(sums_, 1);
  env_.advance(env::kSecond);
  EXPECT_EQ(sums_, 1);
}

}  // namespace
}  // namespace multiraft::admission
