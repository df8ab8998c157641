// A worker that has long tasks must still send its heartbeats in time.

#include <gtest/gtest.h>

#include "host/testing/sim_hosts.h"

namespace multiraft::host::testing {
namespace {

void add_groups_of_first_node(SimHosts& s, uint64_t count) {
  const ReplicaId only = ReplicaId::make(NodeId(1), 1);
  raft::Snapshot founding{LogIndex(1), Term(1), {}};
  founding.conf_state.voters.push_back(only);
  for (uint64_t i = 0; i < count; ++i) {
    std::optional<Status> created;
    s.host(0).create_replica(GroupId(100 + i), only, founding, s.host(0).executor(0),
                             [&](Status status) { created = std::move(status); });
    ASSERT_TRUE(s.until([&] { return created.has_value(); }));
    ASSERT_EQ(created.value_or(Status::ok()).code(), StatusCode::kOk);
  }
}

// The ticks of many groups are spread over the heartbeat interval in slices.
TEST(BusyWorker, ManyGroupsAndTasksShorterThanTheElectionTimeout_KeepsItsLeadership) {
  HostOptions options;
  options.hibernate = false;
  SimHosts s(1, options);
  add_groups_of_first_node(s, 100);
  ASSERT_TRUE(s.put(0, "k", "v").is_ok());
  const Term term = s.status(1).raft.hard_state.term;
  for (int task = 0; task < 30; ++task) {
    s.set_paused(0, true);
    s.pass(SimHosts::kElectionNs * 4 / 10);
    s.set_paused(0, false);
    s.pass(env::kMillisecond);
  }
  EXPECT_EQ(s.status(1).raft.hard_state.term, term);
  EXPECT_TRUE(s.leads(0));
}

/// The parameter says whether groups hibernate.
class LateLeader : public ::testing::TestWithParam<bool> {
 protected:
  static constexpr int64_t kElectionNs = SimHosts::kElectionNs;

  void SetUp() override {
    ASSERT_TRUE(hosts().put(0, "k", "v").is_ok());
    hosts().pass(kElectionNs);
    run_task_of(kElectionNs * 7 / 10);
  }
  SimHosts& hosts() { return hosts_; }
  void run_task_of(int64_t ns) {
    hosts().set_paused(0, true);
    hosts().pass(ns);
    hosts().set_paused(0, false);
    hosts().pass(2 * SimHosts::kHeartbeatNs);
  }
  bool is_replaced_after(int64_t ns) {
    hosts().pass(ns);
    return hosts().leads(1) || hosts().leads(2);
  }

 private:
  static HostOptions options() {
    HostOptions options;
    options.hibernate = GetParam();
    return options;
  }

  SimHosts hosts_{1, options()};
};

TEST_P(LateLeader, TasksLongerThanTheElectionTimeout_KeepsItsLeadership) {
  const Term term = hosts().status(1).raft.hard_state.term;
  for (int task = 0; task < 3; ++task) run_task_of(kElectionNs * 5 / 2);
  EXPECT_EQ(hosts().status(1).raft.hard_state.term, term);
  EXPECT_TRUE(hosts().put(1, "k", "w").is_ok());
}

TEST_P(LateLeader, HardlyRunsForALongTime_IsReplaced) {
  for (int task = 0; task < 7; ++task) run_task_of(kElectionNs * 5 / 2);
  EXPECT_TRUE(is_replaced_after(0));
}

TEST_P(LateLeader, WriteDuringTheGracePeriod_WaitsForTheNextLeader) {
  hosts().set_paused(0, true);
  hosts().pass(kElectionNs * 3 / 2);
  EXPECT_TRUE(hosts().put(1, "k", "w").is_ok());
  hosts().set_paused(0, false);
}

TEST_P(LateLeader, FollowersAreLateToo_StepsDownOnlyAfterTheirGracePeriod) {
  const auto leads_after_pause_of = [&](int64_t ns) {
    for (const size_t follower : {1U, 2U}) hosts().set_paused(follower, true);
    hosts().pass(ns);
    const bool leads = hosts().leads(0);
    for (const size_t follower : {1U, 2U}) hosts().set_paused(follower, false);
    hosts().pass(2 * SimHosts::kHeartbeatNs);
    return leads;
  };
  EXPECT_TRUE(leads_after_pause_of(kElectionNs * 7 / 10));
  EXPECT_TRUE(leads_after_pause_of(kElectionNs * 5 / 2));
  EXPECT_FALSE(leads_after_pause_of(kElectionNs * 33 / 10));
}

TEST_P(LateLeader, Freezes_IsReplacedAfterThreeElectionTimeouts) {
  hosts().set_paused(0, true);
  EXPECT_TRUE(is_replaced_after(kElectionNs * 7 / 2));
  hosts().set_paused(0, false);
}

TEST_P(LateLeader, FreezesAfterItHasRecovered_IsReplacedAfterOneElectionTimeout) {
  hosts().pass(10 * kElectionNs);
  hosts().set_paused(0, true);
  EXPECT_TRUE(is_replaced_after(kElectionNs * 3 / 2));
  hosts().set_paused(0, false);
}

TEST_P(LateLeader, ProcessEnds_IsReplacedAtOnce) {
  hosts().pass(SimHosts::kHeartbeatNs / 2);
  hosts().crash(0);
  EXPECT_TRUE(is_replaced_after(kElectionNs / 2));
}

// A heartbeat that arrives after the disconnect makes the followers believe in the leader again.
TEST_P(LateLeader, ProcessEndsRightAfterAHeartbeat_GetsNoGracePeriod) {
  hosts().crash(0);
  EXPECT_TRUE(is_replaced_after(kElectionNs * 3 / 2));
}

INSTANTIATE_TEST_SUITE_P(Hibernation, LateLeader, ::testing::Bool());

}  // namespace
}  // namespace multiraft::host::testing
