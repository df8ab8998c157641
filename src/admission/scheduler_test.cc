#include "admission/scheduler.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <string>

#include "admission/testing/callers.h"
#include "env/sim/sim_environment.h"

namespace multiraft::admission {
namespace {

class SchedulerTest : public ::testing::Test {
 protected:
  static constexpr Cost kTurn = Scheduler::kCostPerTurn;

  /// Appends `mark` to the log when the work runs, or '!' if it is refused.
  void add(const Account& account, char mark, Cost cost, Size size = Size::kLarge) {
    scheduler_.run(account, size, [this, mark, cost](const Status& status) {
      log_ += status ? mark : '!';
      if (status) Meter::count(cost);
    });
  }
  void run(Task task) {
    executor_->post(std::move(task));
    env_.run_until_idle();
  }

  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_ = env_.start_executor("worker");
  Scheduler scheduler_{*executor_, env_.clock()};
  Tenants tenants_;
  const Account noisy_ = testing::new_account(tenants_.of_user("noisy"));
  const Account quiet_ = testing::new_account(tenants_.of_user("quiet"));
  std::string log_;
};

TEST_F(SchedulerTest, WorkBeyondOneTurn_LetsOtherTasksRun_AndKeepsItsOrder) {
  run([this] {
    executor_->post([this] {
      log_ += '|';
      executor_->post([this] { log_ += '|'; });
    });
    for (const char mark : std::string("abcde")) add(noisy_, mark, kTurn / 2);
  });
  EXPECT_EQ(log_, "ab|cd|e");
}

TEST_F(SchedulerTest, WorkOfThreeTurns_IsFollowedByTurnsWithoutWork) {
  std::function<void()> mark_turn = [&] {
    log_ += '|';
    if (log_.find('b') == std::string::npos) executor_->post(mark_turn);
  };
  run([&] {
    executor_->post(mark_turn);
    add(noisy_, 'a', 3 * kTurn);
    add(noisy_, 'b', 0);
  });
  EXPECT_EQ(log_, "a|||b|");
}

TEST_F(SchedulerTest, QuietTenant_DoesNotWaitBehindAFlood) {
  run([this] {
    for (int i = 0; i < 100; ++i) add(noisy_, 'n', kTurn);
    add(quiet_, 'q', kRowCost);
  });
  EXPECT_LE(log_.find('q'), 2U);
  EXPECT_EQ(log_.size(), 101U);
}

TEST_F(SchedulerTest, SmallWorkAndEvents_DoNotWaitBehindTheListsOfItsTenant) {
  run([this] {
    for (int i = 0; i < 100; ++i) add(noisy_, 'n', kTurn);
    add(noisy_, 's', kRowCost, Size::kSmall);
    add(noisy_, 'e', kRowCost, Size::kEvents);
  });
  EXPECT_LE(log_.find('s'), 2U);
  EXPECT_LE(log_.find('e'), 3U);
}

TEST_F(SchedulerTest, TwoBusyTenants_GetEqualWork_NotEqualRequests) {
  run([this] {
    for (int i = 0; i < 100; ++i) add(noisy_, 'n', kTurn);
    for (int i = 0; i < 100; ++i) add(quiet_, 'q', kTurn / 10);
  });
  const std::string contended = log_.substr(0, log_.rfind('q'));
  EXPECT_NEAR(static_cast<double>(std::ranges::count(contended, 'n')), 11, 2);
}

TEST_F(SchedulerTest, RequestThatHasEndedOrIsLate_IsRefused) {
  const Account gone = testing::new_account(tenants_.of_user("noisy"));
  const Account late = testing::new_account(tenants_.of_user("noisy"), {.at = env_.clock().now()});
  run([&] {
    add(noisy_, 'a', kTurn);
    add(gone, 'g', kTurn);
    add(late, 'l', kTurn);
    add(noisy_, 'b', kTurn);
    gone.end();
  });
  EXPECT_EQ(log_, "a!!b");
}

TEST(FairQueue, FlowsThatSendOneItemAtATime_DoNotStarveABacklog) {
  FairQueue<uint64_t> queue;
  for (int i = 0; i < 100; ++i) queue.push(9, 9);
  for (const uint64_t flow : {1U, 2U}) queue.push(flow, flow);
  int backlog_served = 0;
  for (int i = 0; i < 90; ++i) {
    const uint64_t flow = queue.pop();
    queue.charge(flow, kRowCost);
    flow == 9 ? void(++backlog_served) : queue.push(flow, flow);
  }
  EXPECT_EQ(backlog_served, 30);
}

}  // namespace
}  // namespace multiraft::admission
