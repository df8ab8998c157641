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

  /// Holds the keys from "b" up to "d".
  void hold(const std::string& tenant = "a", bool drains = false) {
    holds_.hold(kRange, {1, "b", "d", tenant, env_.clock().now() + kHoldNs, drains});
  }
  bool waits(const SharedBytes& command) { return holds_.judge(kRange, command).waits; }
  /// Delays a write as often as the tenant may, and returns the total time.
  int64_t use_up(const std::string& tenant, bool is_checkpoint = false) {
    int64_t delayed_ns = 0;
    for (; holds_.has_time(kRange, tenant, is_checkpoint); delayed_ns += kHoldNs) {
      hold(tenant);
      EXPECT_TRUE(waits(kv::encode_put("b", "v")));
      env_.advance(kHoldNs);
      EXPECT_TRUE(holds_.release(kRange, 1));
    }
    return delayed_ns;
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
  hold("a", /*drains=*/true);
  const SharedBytes lock = kv::encode_step({.kind = kv::Step::Kind::kLock, .id = id, .part = part});
  EXPECT_EQ(holds_.judge(kRange, lock).refusal, static_cast<uint64_t>(kv::ResultCode::kFenced));
  EXPECT_FALSE(waits(kv::encode_step({.kind = kv::Step::Kind::kAbort, .id = id})));
  EXPECT_FALSE(waits(decide));
  hold();
  EXPECT_TRUE(waits(decide));
}

TEST_F(WriteHoldsTest, HoldsThatDelayNobody_AreFree) {
  for (int i = 0; i < 100; ++i) {
    hold();
    env_.advance(kHoldNs);
    EXPECT_FALSE(holds_.release(kRange, 1));
  }
  EXPECT_TRUE(holds_.has_time(kRange, "a", true));
}

TEST_F(WriteHoldsTest, Share_IsLimitedForCheckpointsTenantsAndTheRange) {
  int64_t delayed_ns = use_up("a", /*is_checkpoint=*/true);
  EXPECT_TRUE(holds_.has_time(kRange, "a", false));
  delayed_ns += use_up("a");
  EXPECT_LE(delayed_ns, WriteHolds::kWindowNs / WriteHolds::kTenantShare + kHoldNs);
  EXPECT_TRUE(holds_.has_time(kRange, "b", false));
  delayed_ns += use_up("b") + use_up("c");
  EXPECT_LE(delayed_ns, WriteHolds::kWindowNs / WriteHolds::kRangeShare + 2 * kHoldNs);
  EXPECT_TRUE(holds_.has_time(GroupId(8), "a", false));
  env_.advance(WriteHolds::kWindowNs / 4);
  EXPECT_TRUE(holds_.has_time(kRange, "a", false));
}

}  // namespace
}  // namespace multiraft::service
