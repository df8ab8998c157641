// A node with many groups ends: the survivors take over in one election per group. Whole hosts on
// simulated machines.

#include <gtest/gtest.h>

#include <array>
#include <map>
#include <optional>

#include "host/testing/sim_hosts.h"

namespace multiraft::host::testing {
namespace {

constexpr uint64_t kFirst = 100;
constexpr uint64_t kGroups = 300;

struct Leader {
  size_t node = 0;
  Term term;
};
using Leaders = std::map<uint64_t, Leader>;

/// `lag_ns`: how much later each node creates a replica than the one before it.
void create_groups(SimHosts& s, int64_t lag_ns = 0) {
  const auto replica = [](size_t i) { return ReplicaId::make(NodeId(i + 1), 1); };
  raft::Snapshot founding{LogIndex(1), Term(1), {}};
  for (size_t i = 0; i < SimHosts::kNodes; ++i) founding.conf_state.voters.push_back(replica(i));
  uint64_t created = 0;
  for (uint64_t group = kFirst; group < kFirst + kGroups; ++group) {
    for (size_t i = 0; i < SimHosts::kNodes; ++i) {
      s.host(i).create_replica(GroupId(group), replica(i), founding, s.host(i).executor(0),
                               [&](const Status& status) { created += status.is_ok() ? 1 : 0; });
      if (lag_ns > 0) s.pass(lag_ns);
    }
  }
  EXPECT_TRUE(s.until([&] { return created == kGroups * SimHosts::kNodes; }));
}

/// The leaders of all groups that have one.
Leaders leaders(SimHosts& s, std::optional<size_t> dead = std::nullopt) {
  Leaders found;
  for (size_t i = 0; i < SimHosts::kNodes; ++i) {
    if (i == dead) continue;
    for (uint64_t group = kFirst; group < kFirst + kGroups; ++group) {
      const raft::RaftStatus status = s.status(i, GroupId(group)).raft;
      if (status.soft_state.role != raft::Role::kLeader) continue;
      Leader& leader = found[group];
      if (status.hard_state.term > leader.term) leader = {i, status.hard_state.term};
    }
  }
  return found;
}

TEST(Failover, FoundersAreCreatedOneAfterTheOther_TheFirstNodeGetsItsShareOfLeaders) {
  SimHosts s(1);
  create_groups(s, 10 * env::kMillisecond);
  s.pass(3 * SimHosts::kElectionNs);
  std::array<uint64_t, SimHosts::kNodes> led{};
  for (const auto& [group, leader] : leaders(s)) ++led[leader.node];
  for (const uint64_t groups : led) EXPECT_GT(groups, kGroups / 4);
}

// trap 48
TEST(Failover, NodeWithManyGroupsEnds_EachElectsOnceAndTheSurvivorsShareThem) {
  SimHosts s(1);
  create_groups(s);
  Leaders before = leaders(s);
  for (int i = 0; i < 20 && before.size() < kGroups; ++i) {
    s.pass(SimHosts::kElectionNs);
    before = leaders(s);
  }
  ASSERT_EQ(before.size(), kGroups);
  std::array<uint64_t, SimHosts::kNodes> led{};
  for (const auto& [group, leader] : before) {
    EXPECT_EQ(leader.term, Term(2)) << "group " << group << ": its founders competed";
    ++led[leader.node];
  }
  for (const uint64_t groups : led) EXPECT_GT(groups, kGroups / 5);

  const size_t dead = 1;
  s.crash(dead);
  // Less than the time after which followers campaign by themselves.
  s.pass(SimHosts::kElectionNs - SimHosts::kHeartbeatNs);
  const Leaders after = leaders(s, dead);
  ASSERT_EQ(after.size(), kGroups);
  std::array<uint64_t, SimHosts::kNodes> inherited{};
  for (const auto& [group, leader] : after) {
    const Leader& former = before.at(group);
    const bool orphan = former.node == dead;
    EXPECT_EQ(leader.term.value, former.term.value + (orphan ? 1 : 0)) << "group " << group;
    if (orphan) ++inherited[leader.node];
  }
  EXPECT_GT(inherited[0], led[dead] / 4);
  EXPECT_GT(inherited[2], led[dead] / 4);
}

}  // namespace
}  // namespace multiraft::host::testing
