#include "admission/read_pool.h"

#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "admission/disk_wait.h"
#include "admission/testing/callers.h"
#include "env/posix/posix_env.h"
#include "env/sim/sim_environment.h"

namespace multiraft::admission {
namespace {

class ReadPoolTest : public ::testing::Test {
 protected:
  void read(const Account& account) {
    reads_.run(
        account, [this] { ++executed_; },
        [this](const Status& status) { codes_.push_back(status.code()); });
  }
  void set_hanging(bool hangs) {
    for (const char* thread : {"pool-0", "pool-1"}) env_.set_paused(thread, hangs);
  }

  env::SimEnvironment env_;
  env::BlockingPool pool_{env_, "pool", 2};
  std::unique_ptr<env::Executor> timer_ = env_.start_executor("timer");
  ReadPool reads_{pool_, env_.clock(), *timer_};
  Tenants tenants_;
  const Account noisy_ = testing::new_account(tenants_.of_user("noisy"));
  const Account quiet_ = testing::new_account(tenants_.of_user("quiet"));
  size_t executed_ = 0;
  std::vector<StatusCode> codes_;
};

TEST_F(ReadPoolTest, FullQueue_RefusesOnlyItsTenant_AndDelaysNoOther) {
  for (size_t i = 0; i <= ReadPool::kWaitingPerTenantMax; ++i) read(noisy_);
  EXPECT_EQ(codes_, std::vector<StatusCode>{StatusCode::kOverloaded});
  std::optional<size_t> executed_before;
  reads_.run(
      quiet_, [&] { executed_before = executed_; }, [](const Status&) {});
  env_.run_until_idle();
  EXPECT_LE(executed_before.value_or(SIZE_MAX), 1U);
  EXPECT_EQ(executed_, ReadPool::kWaitingPerTenantMax);
  EXPECT_EQ(reads_.count(), ReadPool::kWaitingPerTenantMax + 1);
}

TEST_F(ReadPoolTest, NextPieceOfAResponse_OvertakesNewReads) {
  for (size_t i = 0; i < 100; ++i) read(noisy_);
  size_t executed_before = SIZE_MAX;
  reads_.run(
      noisy_, [&] { executed_before = executed_; }, [](const Status&) {}, /*continues=*/true);
  env_.run_until_idle();
  EXPECT_LE(executed_before, 1U);
}

TEST_F(ReadPoolTest, Replica_DoesNotWaitBehindTheQueue) {
  for (size_t i = 0; i < 100; ++i) read(noisy_);
  size_t executed_before = SIZE_MAX;
  pool_.post(env::BlockingPool::Lane::kUrgent, [&] { executed_before = executed_; });
  env_.run_until_idle();
  EXPECT_LE(executed_before, ReadPool::kComputingMax);
}

TEST_F(ReadPoolTest, ReadOfAClientThatHasGone_IsNotRun) {
  read(noisy_);
  noisy_.end();
  env_.run_until_idle();
  EXPECT_EQ(codes_, std::vector<StatusCode>{StatusCode::kCancelled});
  EXPECT_EQ(executed_, 0U);
}

TEST_F(ReadPoolTest, DiskThatHangs_FailsEvenPatientReads_Once) {
  set_hanging(true);
  read(noisy_);
  read(testing::new_account(tenants_.of_user("patient"), {.wait_ns = 60 * env::kSecond}));
  env_.advance(ReadPool::kStallNs - 1);
  EXPECT_TRUE(codes_.empty());
  env_.advance(ReadPool::kTickNs);
  EXPECT_EQ(codes_, std::vector<StatusCode>(2, StatusCode::kUnavailable));
  set_hanging(false);
  read(noisy_);
  env_.run_until_idle();
  EXPECT_EQ(codes_.size(), 3U);
  EXPECT_EQ(codes_.back(), StatusCode::kOk);
}

/// On real threads, because a simulation runs each task to its end.
class LongReadsTest : public ::testing::Test {
 protected:
  ~LongReadsTest() override {
    reads_.stop();
    pool_.stop();
    timer_->stop();
  }

  std::future<StatusCode> run(const Account& account, Task read) {
    std::promise<StatusCode> code;
    std::future<StatusCode> result = code.get_future();
    reads_.run(account, std::move(read), [code = std::move(code)](const Status& status) mutable {
      code.set_value(status.code());
    });
    return result;
  }
  std::future<StatusCode> run_endless(const Account& account) {
    return run(account, [this] {
      const bool is_long = Meter::count(ReadPool::kShortCost);
      running_ += is_long ? 1 : 0;
      while (Meter::count(64 * kRowCost)) std::this_thread::yield();
      running_ -= is_long ? 1 : 0;
    });
  }
  void await_running(int count) {
    while (running_ != count) std::this_thread::yield();
  }
  Account account_of(const char* user, int64_t wait_ns = 600 * env::kSecond) {
    return testing::new_account(tenants_.of_user(user), {wait_ns});
  }

  std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  env::BlockingPool pool_{*env_, "pool", 4};
  std::unique_ptr<env::Executor> timer_ = env_->start_executor("timer");
  ReadPool reads_{pool_, env_->clock(), *timer_};
  Tenants tenants_;
  std::atomic<int> running_ = 0;
};

TEST_F(LongReadsTest, LongPieceOfAResponse_GetsTheNextFreePlace) {
  const Account first = account_of("noisy");
  const Account others = account_of("noisy");
  (void)run_endless(first);
  await_running(1);
  for (int i = 0; i < 5; ++i) (void)run_endless(others);
  await_running(ReadPool::kLongMax);
  // Only one thread is left, so a short read ends after the earlier reads have been queued again.
  run(others, [] {}).wait();
  auto is_tried = std::make_shared<std::atomic<bool>>(false);
  std::promise<StatusCode> code;
  std::future<StatusCode> piece = code.get_future();
  reads_.run(
      others,
      [is_tried] {
        Meter::count(ReadPool::kShortCost);
        *is_tried = true;
      },
      [code = std::move(code)](const Status& status) mutable { code.set_value(status.code()); },
      /*continues=*/true);
  while (!*is_tried) std::this_thread::yield();
  run(others, [] {}).wait();
  first.end();
  EXPECT_EQ(piece.get(), StatusCode::kOk);
}

TEST_F(LongReadsTest, EndlessReadsOfOneTenant_LetShortAndLongReadsOfAnotherFinish) {
  const Account noisy = account_of("noisy");
  std::vector<std::future<StatusCode>> endless(5);
  for (auto& read : endless) read = run_endless(noisy);
  await_running(ReadPool::kLongMax);
  EXPECT_EQ(run(account_of("quiet"), [] {}).get(), StatusCode::kOk);
  const auto long_read = [] {
    for (int i = 0; i < 10 && Meter::count(ReadPool::kShortCost); ++i) {
    }
  };
  EXPECT_EQ(run(account_of("quiet"), long_read).get(), StatusCode::kOk);
  noisy.end();
  for (auto& read : endless) EXPECT_EQ(read.get(), StatusCode::kCancelled);
  await_running(0);
}

TEST_F(LongReadsTest, ReadBeyondItsDeadline_Fails_AndFreesItsThread) {
  EXPECT_EQ(run_endless(account_of("noisy", env::kMillisecond)).get(), StatusCode::kUnavailable);
  await_running(0);
}

TEST_F(LongReadsTest, Stop_EndsRunningReads) {
  std::future<StatusCode> endless = run_endless(account_of("noisy"));
  await_running(1);
  reads_.stop();
  EXPECT_EQ(endless.get(), StatusCode::kUnavailable);
  await_running(0);
}

class SlowDiskTest : public LongReadsTest {
 protected:
  static constexpr int kThreads = 8;

  SlowDiskTest() { reads_.set_threads_max(kThreads); }

  void observe_slow_access() {
    const auto access = [this] {
      const DiskWait wait;
      const env::MonotonicTime end = env_->clock().now() + ReadPool::kSlowAccessNs;
      while (env_->clock().now() < end) std::this_thread::yield();
    };
    EXPECT_EQ(run(account_of("user"), access).get(), StatusCode::kOk);
  }
  /// Starts many reads that block, and checks how many of them get a thread.
  void expect_concurrency(bool waits_for_disk, int expected) {
    std::promise<void> gate;
    const auto read = [this, waits_for_disk, open = gate.get_future().share()] {
      std::optional<DiskWait> wait;
      if (waits_for_disk) wait.emplace();
      ++running_;
      open.wait();
      wait.reset();  // The reads beyond kComputingMax pause here.
      --running_;
    };
    std::vector<std::future<StatusCode>> results(3 * kThreads);
    for (auto& result : results) result = run(account_of("user"), read);
    while (running_ < expected) std::this_thread::yield();
    // A replica still finds a thread, but a further read times out in the queue.
    std::promise<void> replica;
    const std::future<void> replica_ran = replica.get_future();
    pool_.post(env::BlockingPool::Lane::kUrgent,
               [ran = std::move(replica)]() mutable { ran.set_value(); });
    replica_ran.wait();
    EXPECT_EQ(run(account_of("user", env::kMillisecond), [] {}).get(), StatusCode::kUnavailable);
    EXPECT_EQ(running_, expected);
    gate.set_value();
    for (auto& result : results) EXPECT_EQ(result.get(), StatusCode::kOk);
  }
};

TEST_F(SlowDiskTest, OnlyReadsThatWaitForTheDisk_GetMoreThreads) {
  for (int i = 0; i < 16; ++i) observe_slow_access();
  expect_concurrency(/*waits_for_disk=*/true, kThreads);
  expect_concurrency(/*waits_for_disk=*/false, ReadPool::kComputingMax);
}

TEST_F(SlowDiskTest, ReadThatOpensAFile_DoesNotPauseForThoseThatWaitForIt) {
  for (int i = 0; i < 16; ++i) observe_slow_access();
  std::promise<void> opened;
  std::atomic<bool> is_opening = false;
  std::future<StatusCode> opener = run(account_of("user"), [&] {
    is_opening = true;
    // With a pause after each access, the reads would fail as if the disk had stalled.
    for (int64_t i = 0; i < 2 * ReadPool::kStallNs / ReadPool::kTickNs; ++i) {
      const DiskWait wait(/*blocks_others=*/true);
      await_running(ReadPool::kComputingMax);
    }
    opened.set_value();
  });
  const auto wait_for_file = [this, file = opened.get_future().share()] {
    ++running_;
    file.wait();
  };
  while (!is_opening) std::this_thread::yield();
  std::vector<std::future<StatusCode>> others(ReadPool::kComputingMax);
  for (auto& other : others) other = run(account_of("user"), wait_for_file);
  EXPECT_EQ(opener.get(), StatusCode::kOk);
  for (auto& other : others) EXPECT_EQ(other.get(), StatusCode::kOk);
  pool_.stop();  // After a failure, the opener would still use the variables of this test.
}

TEST_F(SlowDiskTest, SingleSlowAccess_AddsNoThreads) {
  observe_slow_access();
  expect_concurrency(/*waits_for_disk=*/true, ReadPool::kComputingMax);
}

}  // namespace
}  // namespace multiraft::admission
