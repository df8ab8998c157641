#include "service/history/write_holds.h"

#include <gtest/gtest.h>

#include "env/sim/sim_environment.h"
#include "kv/txn/step.h"

namespace multiraft::service {
namespace {

class WriteHoldsTest : public ::testing::Test {
 protected:
  static constexpr GroupId kRange{7};
  static constexpr int64_t kHoldNs = 100 * env::kMillisecond;

  using Payer = WriteHolds::Payer;
  const Payer snapshots_{"a"};
  const Payer checkpoints_{"a", /*is_checkpoint=*/true};
  const Payer backup_checkpoints_{"a", /*is_checkpoint=*/true, /*is_backup=*/true};
  const Payer backup_snapshots_{"a", /*is_checkpoint=*/false, /*is_backup=*/true};

  /// Holds the keys from "b" up to "d".
  void hold(const Payer& payer = {"a"}, bool drains = false) {
    holds_.hold(kRange, {1, "b", "d", payer, env_.clock().now() + kHoldNs, drains});
  }
  bool waits(const SharedBytes& command) { return holds_.judge(kRange, command).waits; }
  /// Delays a write as often as the payer may, and returns the total time.
  int64_t use_up(const Payer& payer) {
    int64_t delayed_ns = 0;
    for (; holds_.has_time(kRange, payer); delayed_ns += kHoldNs) {
      hold(payer);
      EXPECT_TRUE(waits(kv::encode_put("b", "v")));
      env_.advance(kHoldNs);
      EXPECT_TRUE(holds_.release(kRange, 1));
    }
    return delayed_ns;
  }
  /// All payers take what they can. Returns each one's part of the time, after the first bursts.
  std::vector<double> compete(const std::vector<Payer>& payers) {
    constexpr int64_t kRunNs = 30 * WriteHolds::kWindowNs;
    std::vector<double> parts(payers.size());
    const env::MonotonicTime counted_from = env_.clock().now() + 3 * WriteHolds::kWindowNs;
    while (env_.clock().now() < counted_from + kRunNs) {
      for (size_t i = 0; i < payers.size(); ++i) {
        const auto used_ns = static_cast<double>(use_up(payers[i]));
        if (env_.clock().now() >= counted_from) parts[i] += used_ns / static_cast<double>(kRunNs);
      }
      env_.advance(kHoldNs);
    }
    return parts;
  }

  env::SimEnvironment env_;
  WriteHolds holds_{env_.clock()};
};

TEST_F(WriteHoldsTest, OnlyChangesOfTheSpan_WaitUntilTheHoldEnds) {
  hold();
  EXPECT_FALSE(holds_.is_guarding(GroupId(8)));
  EXPECT_TRUE(waits(kv::encode_put("c", "v", {.ttl_seconds = 1, .token = "t"})));
  EXPECT_TRUE(waits(kv::encode_delete_range("a", "")));
  EXPECT_TRUE(waits(kv::encode_expire({{kv::WallTime(1), "b"}})));
  EXPECT_FALSE(waits(kv::encode_delete_range("a", "b")));
  EXPECT_FALSE(waits(kv::encode_transaction(
      {{}, {{kv::Operation::Kind::kGet, "b"}, {kv::Operation::Kind::kPut, "d", "v"}}, {}})));
  env_.advance(kHoldNs);
  EXPECT_FALSE(waits(kv::encode_put("c", "v")));
}

TEST_F(WriteHoldsTest, SpreadHold_PassesToCoveredRangesAtTheirFirstWrite) {
  const auto covers = [](GroupId range, env::MonotonicTime) { return range != GroupId(9); };
  const auto waits_in = [this](uint64_t range, std::string_view key) {
    return holds_.judge(GroupId(range), kv::encode_put(key, "v")).waits;
  };
  holds_.spread({1, "b", "d", snapshots_, env_.clock().now() + kHoldNs}, covers);
  EXPECT_TRUE(waits_in(7, "c"));
  EXPECT_FALSE(waits_in(8, "x"));
  EXPECT_FALSE(waits_in(9, "c"));
  EXPECT_EQ(holds_.lift(0, 1), std::vector{kRange});
  EXPECT_FALSE(holds_.is_guarding(kRange));
}

TEST_F(WriteHoldsTest, NarrowedHold_StaysOnlyWithTheRangesThatAreKept) {
  const env::MonotonicTime until = env_.clock().now() + kHoldNs;
  const auto only_8 = [](GroupId range, env::MonotonicTime = {}) { return range == GroupId(8); };
  holds_.spread({1, "b", "d", snapshots_, until}, [](GroupId, env::MonotonicTime) { return true; });
  const SharedBytes put = kv::encode_put("c", "v");
  EXPECT_TRUE(waits(put) && holds_.judge(GroupId(8), put).waits);
  EXPECT_EQ(holds_.narrow(0, 1, until, only_8, only_8), std::vector{kRange});
  EXPECT_FALSE(waits(put));
  EXPECT_TRUE(holds_.judge(GroupId(8), put).waits);
  env_.advance(kHoldNs);
  EXPECT_FALSE(holds_.judge(GroupId(8), put).waits);
}

TEST_F(WriteHoldsTest, SpreadHold_SparesARangeWhoseShareIsUsedUp) {
  use_up(snapshots_);
  holds_.spread({2, "b", "d", snapshots_, env_.clock().now() + kHoldNs},
                [](GroupId, env::MonotonicTime) { return true; });
  EXPECT_FALSE(waits(kv::encode_put("c", "v")));
}

TEST_F(WriteHoldsTest, NewLocksAreRefused_AndTransactionsCanEnd) {
  const kv::Transaction part{{}, {{kv::Operation::Kind::kPut, "b", "v"}}, {}};
  const kv::TxnId id{"b", kv::Revision(kv::TxnId::kTicketBit | 1), 9};
  const SharedBytes others = kv::encode_outcome({.revision = kv::Revision(1)}, LogIndex()).data;
  const SharedBytes decide = kv::encode_step({.kind = kv::Step::Kind::kDecide,
                                              .id = id,
                                              .part = part,
                                              .decision = {true, {{"x", "y", kv::Revision(1)}}},
                                              .token = "t",
                                              .answer = others,
                                              .stamp = kv::Stamp{kv::WallTime(1)},
                                              .places = "T"});
  hold(snapshots_, /*drains=*/true);
  const SharedBytes lock = kv::encode_step({.kind = kv::Step::Kind::kLock, .id = id, .part = part});
  EXPECT_EQ(holds_.judge(kRange, lock).refusal, static_cast<uint64_t>(kv::ResultCode::kFenced));
  EXPECT_FALSE(waits(kv::encode_step({.kind = kv::Step::Kind::kAbort, .id = id})));
  EXPECT_FALSE(waits(decide));
  EXPECT_FALSE(waits(kv::encode_put("c", "v")));
  hold();
  EXPECT_TRUE(waits(decide));
}

TEST_F(WriteHoldsTest, HoldsThatDelayNobody_AreFree) {
  for (int i = 0; i < 100; ++i) {
    hold();
    env_.advance(kHoldNs);
    EXPECT_FALSE(holds_.release(kRange, 1));
  }
  EXPECT_TRUE(holds_.has_time(kRange, checkpoints_));
}

TEST_F(WriteHoldsTest, Share_IsLimitedForTenantsAndTheRange) {
  int64_t delayed_ns = use_up({"a"});
  EXPECT_LE(delayed_ns, WriteHolds::kWindowNs / WriteHolds::kTenantShare + kHoldNs);
  EXPECT_TRUE(holds_.has_time(kRange, {"b"}));
  delayed_ns += use_up({"b"}) + use_up({"c"});
  EXPECT_LE(delayed_ns, WriteHolds::kWindowNs / WriteHolds::kRangeShare + 2 * kHoldNs);
  EXPECT_TRUE(holds_.has_time(GroupId(8), {"a"}));
  env_.advance(WriteHolds::kWindowNs / 4);
  EXPECT_TRUE(holds_.has_time(kRange, {"a"}));
}

TEST_F(WriteHoldsTest, UnderCompetition_BackupsAndCheckpointsKeepTheirShares) {
  const std::vector<double> parts =
      compete({snapshots_, checkpoints_, backup_snapshots_, backup_checkpoints_});
  EXPECT_NEAR(parts[0], 1.0 / WriteHolds::kLeastSnapshotShare, 0.001);
  EXPECT_NEAR(parts[1], 1.0 / WriteHolds::kTenantShare, 0.001);
  EXPECT_NEAR(parts[2], 1.0 / WriteHolds::kBackupSnapshotShare, 0.001);
  EXPECT_NEAR(parts[3], 1.0 / WriteHolds::kBackupCheckpointShare, 0.001);
  env_.advance(WriteHolds::kWindowNs);
  EXPECT_GT(use_up(snapshots_), 0);
}

TEST_F(WriteHoldsTest, Attempt_ThatHasUsedUpTheShareInItsDrain_MayStillHold) {
  use_up(checkpoints_);
  hold(checkpoints_, /*drains=*/true);
  EXPECT_TRUE(holds_.has_time(kRange, checkpoints_, 1));
  EXPECT_FALSE(holds_.has_time(kRange, checkpoints_, 2));
}

TEST_F(WriteHoldsTest, UsedUpShare_AdmitsTheLongestWaiterFirst) {
  use_up(checkpoints_);
  Payer early = checkpoints_;
  Payer late = checkpoints_;
  for (early.waited_ns = 5 * kHoldNs; !holds_.has_time(kRange, early); env_.advance(kHoldNs)) {
    early.waited_ns += kHoldNs;
    late.waited_ns += kHoldNs;
  }
  EXPECT_FALSE(holds_.has_time(kRange, late));
  early.waited_ns = INT64_MAX;
  EXPECT_LE(use_up(early), WriteHolds::kSeniorityNsMax / WriteHolds::kTenantShare + 2 * kHoldNs);
}

TEST_F(WriteHoldsTest, Checkpoint_JoinsALongerWaiterOfItsTenant_UntilThatOneEnds) {
  use_up(checkpoints_);
  Payer senior = checkpoints_;
  while (!holds_.has_time(kRange, senior)) senior.waited_ns += kHoldNs;
  hold(senior);
  holds_.count_delay(kRange, 1);
  env_.advance(kHoldNs / 2);
  EXPECT_TRUE(holds_.has_time(kRange, checkpoints_, 2));
  holds_.hold(kRange, {2, "b", "d", checkpoints_, env_.clock().now() + kHoldNs});
  holds_.release(kRange, 1);
  EXPECT_FALSE(holds_.has_time(kRange, checkpoints_, 3));
}

TEST_F(WriteHoldsTest, HoldsAtTheSameTime_AreChargedOnce_InWhateverOrderTheyEnd) {
  int64_t delayed_ns = 0;
  for (; holds_.has_time(kRange, checkpoints_); delayed_ns += kHoldNs) {
    for (uint64_t attempt = 1; attempt <= 5; ++attempt) {
      holds_.hold(kRange, {attempt, "b", "d", checkpoints_, env_.clock().now() + kHoldNs});
      holds_.count_delay(kRange, attempt);
      env_.advance(kHoldNs / 10);
    }
    for (const uint64_t attempt : {5U, 3U, 1U, 4U, 2U}) {
      env_.advance(kHoldNs / 10);
      EXPECT_TRUE(holds_.release(kRange, attempt));
    }
  }
  EXPECT_GE(delayed_ns, WriteHolds::kWindowNs / WriteHolds::kTenantShare);
  EXPECT_LE(delayed_ns, WriteHolds::kWindowNs / WriteHolds::kTenantShare + kHoldNs);
}

TEST_F(WriteHoldsTest, EndingTransactions_CountsAsADelay) {
  hold(checkpoints_, /*drains=*/true);
  holds_.count_delay(kRange, 1);
  EXPECT_TRUE(holds_.release(kRange, 1));
}

TEST_F(WriteHoldsTest, TimerOfADrain_DoesNotEndTheHoldAfterIt) {
  hold(snapshots_, /*drains=*/true);
  env_.advance(kHoldNs / 2);
  hold();
  env_.advance(kHoldNs / 2);
  EXPECT_FALSE(holds_.expire(kRange, 1, env_.clock().now()));
  EXPECT_TRUE(waits(kv::encode_put("c", "v")));
  env_.advance(kHoldNs / 2);
  EXPECT_TRUE(holds_.expire(kRange, 1, env_.clock().now()));
  EXPECT_FALSE(holds_.is_guarding(kRange));
}

}  // namespace
}  // namespace multiraft::service
