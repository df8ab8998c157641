#include "service/txn/lock_queue.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "admission/testing/callers.h"
#include "base/span.h"
#include "env/sim/sim_environment.h"
#include "kv/testing/keyspace_ranges.h"

namespace multiraft::service {
namespace {

/// One range, in which the key "stuck" is locked. Only lock() answers proposals.
class LockQueueTest : public ::testing::Test {
 protected:
  static constexpr size_t kLockBytes = limits::kMiB;

  LockQueueTest() { ranges_.run("stuck", step_for({"stuck"})); }

  static SharedBytes step_for(const std::vector<std::string>& keys, bool begins = true) {
    kv::Step step{.kind = begins ? kv::Step::Kind::kBegin : kv::Step::Kind::kLock,
                  .id = {keys.front(), kv::Revision(begins ? 0 : 1)},
                  .waits = true};
    for (const std::string& key : keys) step.part.then.push_back({kv::Operation::Kind::kPut, key});
    return kv::encode_step(step);
  }
  static std::vector<std::string> thousand_keys(int number) { return many_keys(number, 1'000); }
  static std::vector<std::string> many_keys(int number, size_t count) {
    std::vector<std::string> keys(count, std::to_string(number) + "/");
    for (size_t i = 0; i < keys.size(); ++i) keys[i] += std::to_string(i);
    return keys;
  }
  void write(const admission::Account& account, SharedBytes command) {
    executor_->run_and_wait([&] {
      queue_.write(account, ranges_.id_of("a"), ranges_["a"].reader(), std::move(command),
                   [this](const host::WriteResult& result) { ++ended_[result.status.code()]; });
    });
  }
  /// Begins a transaction and applies its step. Returns false if the queue has refused it.
  bool lock(const admission::Account& account, const std::vector<std::string>& keys) {
    const size_t before = proposed_;
    write(account, step_for(keys));
    if (proposed_ == before) return false;
    ranges_.run("a", step_for(keys));
    executor_->run_and_wait([this] { std::exchange(last_written_, nullptr)({}); });
    return true;
  }
  void read_stuck(const admission::Account& account, size_t times) {
    executor_->run_and_wait([&] {
      for (size_t i = 0; i < times; ++i) {
        queue_.read(account, ranges_.id_of("a"), ranges_["a"].reader(), "stuck", key_after("stuck"),
                    kv::Revision(UINT64_MAX),
                    [this](const Status& status) { ++ended_[status.code()]; });
      }
    });
  }

  std::map<StatusCode, size_t> ended_;  ///< The executor's last tasks still count in it.
  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_ = env_.start_executor("worker");
  kv::TxnTables tables_;
  kv::testing::KeyspaceRanges ranges_{kv::testing::EngineKind::kMemory,
                                      {nullptr, nullptr, &tables_}};
  size_t proposed_ = 0;
  LockQueue::Written last_written_;
  LockQueue queue_{
      *executor_, env_.clock(), std::make_shared<LockBudget>(tables_, kLockBytes),
      [this](const admission::Account&, GroupId, const SharedBytes&, LockQueue::Written written) {
        ++proposed_;
        last_written_ = std::move(written);
      },
      [](NodeId, env::MonotonicTime) { return false; }};
  const admission::Account account_ = admission::testing::new_account();
};

TEST_F(LockQueueTest, StuckKeyWithAFullQueue_AffectsNoOtherKey) {
  read_stuck(account_, 2 * LockWaiters::kPerWorkerMax);
  EXPECT_EQ(ended_[StatusCode::kOverloaded],
            2 * LockWaiters::kPerWorkerMax - LockWaiters::kPerKeyMax);
  write(account_, step_for({"free"}));
  EXPECT_EQ(proposed_, 1U);
}

TEST_F(LockQueueTest, Waiters_AreChargedForTheirKeys_UntilTheirClientHasGone) {
  const admission::Account account =
      admission::testing::new_account(admission::Tenants().anonymous(), {}, limits::kMiB);
  for (int i = 0; i < 20; ++i) {
    std::vector<std::string> keys = thousand_keys(i);
    keys.emplace_back("stuck");
    write(account, step_for(keys));
  }
  read_stuck(account, 1);
  env_.advance(1);
  EXPECT_EQ(ended_[StatusCode::kOverloaded], 14U);
  account.end();
  env_.advance(100 * env::kMillisecond);
  EXPECT_EQ(ended_[StatusCode::kCancelled], 6U);
  EXPECT_EQ(ended_[StatusCode::kUnavailable], 1U);
  EXPECT_EQ(account.memory()->used(), 0U);
  EXPECT_EQ(proposed_, 0U);
}

TEST_F(LockQueueTest, ReplicaThatBecomesWeak_RefusesItsWaiters_ButNotWhatItHasProposed) {
  write(account_, step_for({"free"}));
  write(account_, step_for({"stuck"}));
  read_stuck(account_, 2);
  executor_->run_and_wait([this] { queue_.on_weak(ranges_.id_of("a")); });
  env_.run_until_idle();
  EXPECT_EQ(ended_, (std::map<StatusCode, size_t>{{StatusCode::kUnavailable, 3}}));
}

TEST_F(LockQueueTest, LargeTransactions_LeaveLocksToRunningAndToSmallOnes) {
  for (int i = 0; i < 10; ++i) write(account_, step_for(thousand_keys(i)));
  EXPECT_EQ(proposed_, 3U);
  for (int i = 10; i < 20; ++i) write(account_, step_for(thousand_keys(i), /*begins=*/false));
  EXPECT_EQ(proposed_, 6U);
  write(account_, step_for({"small"}));
  EXPECT_EQ(proposed_, 7U);
  env_.run_until_idle();
  EXPECT_EQ(ended_[StatusCode::kOverloaded], 14U);
}

TEST_F(LockQueueTest, LocksOfTheReplicas_CountAgainstTheBudget) {
  for (int i = 0; i < 3; ++i) ranges_.run("a", step_for(thousand_keys(i)));
  write(account_, step_for(thousand_keys(3)));
  EXPECT_EQ(proposed_, 0U);
}

TEST_F(LockQueueTest, BudgetThatOneTenantHasFilled_AdmitsAModestOne) {
  admission::Tenants tenants;
  const admission::Account greedy = admission::testing::new_account(tenants.of_user("greedy"));
  const admission::Account quiet = admission::testing::new_account(tenants.of_user("quiet"));
  int number = 0;
  for (const size_t keys : {1'000U, 50U, 20U, 1U}) {
    while (lock(greedy, many_keys(++number, keys))) ASSERT_LT(number, 1'000);
  }
  EXPECT_GT(tables_.memory_bytes(), kLockBytes - limits::kKiB);
  EXPECT_LT(tables_.memory_bytes(), kLockBytes + kLockBytes / 32);
  EXPECT_TRUE(lock(quiet, {"small"}));
  EXPECT_TRUE(lock(quiet, many_keys(++number, 50)));
}

TEST_F(LockQueueTest, LocksBeyondTheLimit_CountForTheirTenantUntilTheyAreReleased) {
  for (int i = 0; i < 4; ++i) ranges_.run("a", step_for(thousand_keys(i)));
  const std::vector<std::string> keys = many_keys(10, 100);
  ASSERT_TRUE(lock(account_, keys));
  EXPECT_FALSE(lock(account_, many_keys(11, 100)));
  const kv::TxnId id = ranges_["a"].reader()->transactions()->lock_of(keys.front())->holder->id;
  ranges_.run("a", kv::encode_step({.kind = kv::Step::Kind::kAbort, .id = id}));
  EXPECT_TRUE(lock(account_, many_keys(11, 100)));
}

TEST_F(LockQueueTest, Waiters_AreRefusedBeforeTheirFirmDeadline_ButFreeKeysAreNot) {
  const admission::Account account = admission::testing::new_account(
      admission::Tenants().anonymous(),
      {.at = env_.clock().now() + 130 * env::kMillisecond, .is_firm = true});
  write(account, step_for({"stuck"}));
  read_stuck(account, 1);
  env_.advance(129 * env::kMillisecond);
  EXPECT_EQ(ended_[StatusCode::kUnavailable], 2U);
  write(account, step_for({"free"}));
  EXPECT_EQ(proposed_, 1U);
}

TEST_F(LockQueueTest, WaitingSpan_IsNotOvertakenAtHigherKeys) {
  write(account_, kv::encode_transaction({{kv::count_compare("s", "u", 0)}, {}, {}}));
  for (const char* key : {"s1", "t"}) write(account_, step_for({key}));
  EXPECT_EQ(proposed_, 0U);
  for (const char* key : {"r", "u"}) write(account_, step_for({key}));
  EXPECT_EQ(proposed_, 2U);
  // The span waits for this transaction, which must therefore pass.
  const kv::TxnId holder = ranges_["a"].reader()->transactions()->lock_of("stuck")->holder->id;
  write(account_, kv::encode_step({.kind = kv::Step::Kind::kLock,
                                   .id = holder,
                                   .waits = true,
                                   .part = {{}, {{kv::Operation::Kind::kPut, "t"}}, {}}}));
  EXPECT_EQ(proposed_, 3U);
}

TEST_F(LockQueueTest, StuckSpan_DelaysTheKeysThatItHasNotReachedOnlyBriefly) {
  write(account_, kv::encode_transaction({{kv::count_compare("s", "u", 0)}, {}, {}}));
  write(account_, step_for({"a", "t"}));
  env_.advance(300 * env::kMillisecond);
  EXPECT_EQ(proposed_, 1U);
}

TEST_F(LockQueueTest, Expiry_WaitsForItsLockedKey) {
  const std::vector<kv::ExpiringKey> expiring{{kv::WallTime(1), "stuck"}};
  write(account_, kv::encode_expire(expiring));
  env_.advance(env::kSecond);
  EXPECT_EQ(proposed_, 0U);
  EXPECT_TRUE(ended_.empty());
}

TEST_F(LockQueueTest, KeyWhoseQueueOneTenantHasFilled_AdmitsAModestOne) {
  admission::Tenants tenants;
  read_stuck(admission::testing::new_account(tenants.of_user("greedy")),
             LockWaiters::kPerKeyMax + 1);
  EXPECT_EQ(ended_[StatusCode::kOverloaded], 1U);
  read_stuck(admission::testing::new_account(tenants.of_user("quiet")), 10);
  EXPECT_EQ(ended_[StatusCode::kOverloaded], 1U);
}

TEST_F(LockQueueTest, ReadsOfALockWhoseHomeIsUnreachable_AreRefused_UntilItReturns) {
  kv::TxnTable& locks = *ranges_["a"].reader()->transactions();
  read_stuck(account_, 1);
  locks.set_stuck({{locks.lock_of("stuck")->holder->id, GroupId(9)}});
  read_stuck(account_, 1);
  EXPECT_EQ(ended_[StatusCode::kUnavailable], 1U);
  env_.advance(100 * env::kMillisecond);
  EXPECT_EQ(ended_[StatusCode::kUnavailable], 2U);
  locks.set_stuck({});
  read_stuck(account_, 1);
  env_.advance(100 * env::kMillisecond);
  EXPECT_EQ(ended_[StatusCode::kUnavailable], 2U);
}

}  // namespace
}  // namespace multiraft::service
