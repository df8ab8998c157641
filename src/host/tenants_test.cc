// The limits for waiting requests are divided among tenants. Whole hosts on simulated machines.

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <string>

#include "host/testing/sim_hosts.h"

namespace multiraft::host::testing {
namespace {

class HostTenantsTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kGreedy = 1'001;
  static constexpr uint64_t kQuiet = 1'002;
  static constexpr size_t kWorkerBytes = limits::kMiB;
  /// Five of these writes fill the limit of a group, which is half of the worker's.
  static constexpr size_t kLargeBytes = kWorkerBytes / 10 - 100;
  /// More than five large writes leave free, and less than a modest tenant may use.
  static constexpr size_t kSmallBytes = kWorkerBytes / 200;
  static constexpr int64_t kMomentNs = 50 * env::kMillisecond;

  static HostOptions options() {
    HostOptions options;
    options.buffer_bytes = options.worker_buffer_bytes_min = kWorkerBytes;
    return options;
  }
  void write(size_t node, uint64_t tenant, size_t bytes, GroupId group = SimHosts::kGroup) {
    hosts_.host(node).write_within(
        {.tenant = tenant}, group, kv::encode_put("k", std::string(bytes, 'v')),
        hosts_.host(node).executor(0),
        [this, tenant](const WriteResult& result) { ++ended_[tenant][result.status.code()]; });
  }
  /// Only node 0 has a replica, so the group never has a leader and its requests wait.
  void create_leaderless(GroupId group) {
    raft::Snapshot founding{LogIndex(1), Term(1), {}};
    for (const uint64_t node : {1U, 2U, 3U}) {
      founding.conf_state.voters.push_back(ReplicaId::make(NodeId(node), 1));
    }
    std::optional<Status> created;
    hosts_.host(0).create_replica(group, ReplicaId::make(NodeId(1), 1), founding,
                                  hosts_.host(0).executor(0),
                                  [&](Status status) { created = std::move(status); });
    ASSERT_TRUE(hosts_.until([&] { return created.has_value(); }) && created->is_ok());
  }

  using Outcomes = std::map<StatusCode, int>;
  std::map<uint64_t, Outcomes> ended_;  ///< By tenant. Hosts that stop still count in it.
  SimHosts hosts_{1, options()};
};

TEST_F(HostTenantsTest, LeaderThatForwardedWritesHaveFilled_RefusesOnlyTheirTenant) {
  hosts_.pass(SimHosts::kElectionNs);
  const auto cut_from_leader = [this](bool cut) {
    for (const size_t node : {1U, 2U}) {
      hosts_.network().set_cut(SimHosts::name(0), SimHosts::name(node), cut);
    }
  };
  cut_from_leader(true);  // Writes reach the leader, but it cannot commit them.
  for (int i = 0; i < 5; ++i) {
    write(1, kGreedy, kLargeBytes);
    hosts_.pass(kMomentNs);
  }
  for (const uint64_t tenant : {kGreedy, kQuiet}) write(2, tenant, kSmallBytes);
  hosts_.pass(kMomentNs);
  cut_from_leader(false);
  hosts_.pass(SimHosts::kElectionNs);
  EXPECT_EQ(ended_[kGreedy], (Outcomes{{StatusCode::kOk, 5}, {StatusCode::kOverloaded, 1}}));
  EXPECT_EQ(ended_[kQuiet], (Outcomes{{StatusCode::kOk, 1}}));
}

TEST_F(HostTenantsTest, WorkerThatTwoStoresHaveFilled_AcceptsTheWriteOfAThird) {
  for (const GroupId store : {GroupId(8), GroupId(9)}) {
    create_leaderless(store);
    for (int i = 0; i < 5; ++i) write(0, /*tenant=*/0, kLargeBytes, store);
  }
  write(0, kGreedy, kLargeBytes);
  hosts_.pass(kMomentNs);
  ASSERT_EQ(ended_[kGreedy], (Outcomes{{StatusCode::kOverloaded, 1}})) << "the worker is full";
  write(0, /*tenant=*/0, kSmallBytes);
  hosts_.pass(kMomentNs);
  EXPECT_EQ(ended_[0], (Outcomes{{StatusCode::kOk, 1}}));
}

TEST_F(HostTenantsTest, ClosedGateThatOneTenantHasFilled_LetsAnotherWait) {
  hosts_.pass(SimHosts::kElectionNs);
  hosts_.host(0).serve_until({}, {});
  while (ended_[kGreedy].empty()) {
    for (int i = 0; i < 1000; ++i) write(0, kGreedy, kSmallBytes, GroupId(8));
    hosts_.pass(1);
  }
  write(0, kQuiet, kSmallBytes);
  hosts_.pass(kMomentNs);
  hosts_.host(0).serve_until(Patience::kNever, {GroupId(8)});
  hosts_.pass(SimHosts::kElectionNs);
  EXPECT_EQ(ended_[kQuiet], (Outcomes{{StatusCode::kOk, 1}}));
}

}  // namespace
}  // namespace multiraft::host::testing
