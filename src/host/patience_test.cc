// Requests whose clients limit their wait. Whole hosts on simulated machines.

#include "host/patience.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "host/testing/sim_hosts.h"

namespace multiraft::host::testing {
namespace {

class PatienceTest : public ::testing::Test {
 protected:
  static constexpr int64_t kLeaderWaitNs = 250 * env::kMillisecond;
  static constexpr Patience kHurried{.leader_wait_ns = kLeaderWaitNs};
  struct Ended {
    Status status;
    int64_t took_ns = 0;
  };

  PatienceTest() { hosts_.pass(3 * SimHosts::kElectionNs); }

  template <class Start>
  Ended measure(Start start) {
    const env::MonotonicTime began = hosts_.now();
    std::optional<Ended> ended;
    start([&](const auto& result) { ended = Ended{result.status, hosts_.now() - began}; });
    EXPECT_TRUE(hosts_.until([&] { return ended.has_value(); }));
    return ended.value_or(Ended());
  }
  Ended put(size_t node, const Patience& patience, const std::string& key = "k") {
    return measure([&](auto done) {
      hosts_.host(node).write_within(patience, SimHosts::kGroup, kv::encode_put(key, "v"),
                                     hosts_.host(node).executor(0), done);
    });
  }
  Ended get(size_t node, const Patience& patience) {
    return measure([&](auto done) {
      hosts_.host(node).read_within(patience, SimHosts::kGroup, ReadMode::kLinearizable, done);
    });
  }
  Patience within(int64_t ns) { return {.deadline = hosts_.now() + ns}; }
  void isolate(size_t node, bool cut = true) {
    for (size_t other = 0; other < SimHosts::kNodes; ++other) {
      if (other != node) hosts_.cut(node, other, cut);
    }
  }
  void isolate_until_leaderless(size_t node) {
    isolate(node);
    ASSERT_TRUE(hosts_.until([&] { return !hosts_.status(node).raft.soft_state.leader; }));
  }

  SimHosts hosts_{1};
};

TEST_F(PatienceTest, NoLeader_IsAwaitedOnlyOnce) {
  isolate_until_leaderless(1);
  const Ended first = put(1, kHurried);
  EXPECT_TRUE(is_leaderless(first.status)) << first.status.to_string();
  EXPECT_GT(first.took_ns, kLeaderWaitNs / 2);
  EXPECT_LE(first.took_ns, kLeaderWaitNs + env::kMillisecond);
  for (const Ended& later : {put(1, kHurried), get(1, kHurried)}) {
    EXPECT_TRUE(is_leaderless(later.status));
    EXPECT_LT(later.took_ns, 5 * env::kMillisecond);
  }
  const Ended patient = put(1, {});
  EXPECT_FALSE(is_leaderless(patient.status));
  EXPECT_GE(patient.took_ns, HostOptions().request_timeout_ns);
}

TEST_F(PatienceTest, Deadline_IsKeptBetweenTicks_AndTheWriteIsNeverApplied) {
  isolate_until_leaderless(1);
  for (const int64_t ms : {0, 30, 730}) {
    const Ended write = put(1, within(ms * env::kMillisecond));
    const Ended read = get(1, within(ms * env::kMillisecond));
    for (const Ended& ended : {write, read}) {
      EXPECT_EQ(ended.status.code(), StatusCode::kUnavailable);
      EXPECT_EQ(ended.took_ns / env::kMillisecond, ms);
    }
  }
  isolate(1, false);
  ASSERT_TRUE(hosts_.until([&] { return hosts_.status(1).raft.soft_state.leader.value != 0; }));
  EXPECT_TRUE(hosts_.put(1, "later", "v"));
  EXPECT_EQ(hosts_.get(1, "k"), "(none)");
}

TEST_F(PatienceTest, PassedDeadline_KeepsAWriteFromAHealthyLeader) {
  for (const size_t node : {0U, 1U}) {
    EXPECT_EQ(put(node, within(-1)).status.code(), StatusCode::kUnavailable);
  }
  EXPECT_EQ(hosts_.get(0, "k"), "(none)");
}

TEST_F(PatienceTest, ProposedOrForwardedWrite_IsUnknownAtItsDeadline) {
  ASSERT_TRUE(hosts_.put(1, "first", "v"));
  hosts_.set_paused(1, true);
  hosts_.set_paused(2, true);
  const Ended proposed = put(0, within(130 * env::kMillisecond));
  hosts_.set_paused(1, false);
  hosts_.set_paused(2, false);
  hosts_.set_paused(0, true);
  const Ended forwarded = put(1, within(130 * env::kMillisecond));
  hosts_.set_paused(0, false);
  for (const Ended& ended : {proposed, forwarded}) {
    EXPECT_EQ(ended.status.code(), StatusCode::kUnknownOutcome);
    EXPECT_EQ(ended.took_ns / env::kMillisecond, 130);
  }
}

TEST_F(PatienceTest, HibernatingGroup_AndRestartedReplica_AreNotLeaderless) {
  constexpr Patience kNoWait{.leader_wait_ns = 0};
  hosts_.pass(30 * env::kSecond);
  ASSERT_GT(hosts_.stats(1).groups_hibernating, 0U);
  EXPECT_TRUE(put(1, kNoWait).status);
  hosts_.crash(2);
  hosts_.start(2);
  EXPECT_TRUE(get(2, kNoWait).status);
}

TEST_F(PatienceTest, FrozenLeader_HoldsForwardedRequestsNoLongerThanTheElection) {
  ASSERT_TRUE(hosts_.put(1, "first", "v"));
  hosts_.set_paused(0, true);
  const env::MonotonicTime frozen_at = hosts_.now();
  const SimHosts::Write write = hosts_.start_write(1, kv::encode_put("k", "v"));
  const SimHosts::Read read = hosts_.start_read(2, "first");
  ASSERT_TRUE(hosts_.until([&] { return write->has_value() && read->has_value(); }));
  EXPECT_EQ(**read, "v");
  EXPECT_TRUE(put(1, {}).status);
  EXPECT_LT(hosts_.now() - frozen_at, 2 * SimHosts::kElectionNs);
  hosts_.set_paused(0, false);
}

TEST_F(PatienceTest, ClosedGate_RefusesAtTheDeadline) {
  hosts_.host(0).serve_until(hosts_.now(), {});
  const SimHosts::Write patient = hosts_.start_write(0, kv::encode_put("patient", "v"));
  const Ended ended = put(0, within(70 * env::kMillisecond));
  EXPECT_EQ(ended.status.code(), StatusCode::kUnavailable);
  EXPECT_EQ(ended.took_ns / env::kMillisecond, 70);
  hosts_.host(0).serve_until(Patience::kNever, {});
  ASSERT_TRUE(hosts_.until([&] { return patient->has_value(); }));
  EXPECT_EQ(hosts_.get(0, "patient"), "v");
  EXPECT_EQ(hosts_.get(0, "k"), "(none)");
}

}  // namespace
}  // namespace multiraft::host::testing
