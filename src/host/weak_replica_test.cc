// Replicas that are behind, stalled, stopping or short of space. Whole hosts on simulated machines.

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "host/testing/sim_hosts.h"
#include "host/worker/worker_count.h"

namespace multiraft::host::testing {
namespace {

class WeakReplicaTest : public ::testing::Test {
 protected:
  static constexpr Patience kMayForward{.may_forward = true};
  struct CountingListener : FailingListener {
    void on_weak(GroupId) override { ++weakenings; }
    int weakenings = 0;
  };

  WeakReplicaTest() { hosts_.pass(3 * SimHosts::kElectionNs); }

  HostOptions options() {
    HostOptions options;
    options.increases_state_size = [](GroupId, std::string_view command) {
      return kv::grows(command);
    };
    options.is_awaited = [](GroupId, StateMachine&) { return false; };
    options.has_low_disk = [this](NodeId node) { return is_reported_low_[node.value - 1]; };
    return options;
  }
  void set_low(size_t node, bool is_low = true) {
    env::SimFileSystem& disk = hosts_.machine(node).disk();
    disk.set_space_limit(disk.used_bytes() + (is_low ? 600 : 10'000) * limits::kMiB);
    ASSERT_TRUE(hosts_.until([&] { return hosts_.host(node).disk().low() == is_low; }));
    is_reported_low_[node] = is_low;
  }
  void set_disk_hung(size_t node, bool hangs) { hosts_.machine(node).set_paused("log-0", hangs); }
  ReadPermit read(size_t node, const Patience& patience) {
    std::optional<ReadPermit> permit;
    hosts_.host(node).read_within(patience, SimHosts::kGroup, ReadMode::kLinearizable,
                                  [&](ReadPermit result) { permit = std::move(result); });
    EXPECT_TRUE(hosts_.until([&] { return permit.has_value(); }));
    return permit.value_or(ReadPermit());
  }
  Status erase(size_t node) {
    const SimHosts::Write write = hosts_.start_write(node, kv::encode_delete("k"));
    EXPECT_TRUE(hosts_.until([&] { return write->has_value(); }));
    return (*write)->status;
  }

  std::array<bool, SimHosts::kNodes> is_reported_low_{};
  std::array<CountingListener, SimHosts::kNodes> listeners_;
  SimHosts hosts_{1, options(), SimHosts::kGroup, nullptr,
                  [this](size_t node) -> HostListener& { return listeners_[node]; }};
};

TEST_F(WeakReplicaTest, FollowerWithoutSpace_ForwardsPuts) {
  set_low(1);
  EXPECT_TRUE(hosts_.put(1, "k", "v").is_ok());
  EXPECT_EQ(hosts_.get(2, "k"), "v");
}

TEST_F(WeakReplicaTest, LeaderWithoutSpace_HandsOver_AndNoPutFails) {
  set_low(0);
  for (size_t node = 0; node < SimHosts::kNodes; ++node) {
    EXPECT_TRUE(hosts_.put(node, "k", "v").is_ok()) << node;
  }
  EXPECT_FALSE(hosts_.leads(0));
}

TEST_F(WeakReplicaTest, NodeWithoutSpaceThatLeadsLater_HandsOverAgain) {
  set_low(1);
  for (int round = 0; round < 3; ++round) {
    for (const size_t node : {0u, 2u}) {
      hosts_.host(node).transfer_leadership(SimHosts::kGroup, ReplicaId::make(NodeId(2), 1));
    }
    ASSERT_TRUE(hosts_.until([&] { return hosts_.leads(1); }));
    EXPECT_TRUE(hosts_.put(0, "k", "v").is_ok());
    EXPECT_FALSE(hosts_.leads(1));
  }
}

TEST_F(WeakReplicaTest, MemberThatDoesNotTakeOver_IsLeftOutForAWhile) {
  const ReplicaId member = ReplicaId::make(NodeId(2), 1);
  hosts_.cut(0, 1, true);
  hosts_.cut(1, 2, true);
  hosts_.host(0).transfer_leadership(SimHosts::kGroup, member);
  ASSERT_TRUE(hosts_.until([&] { return hosts_.status(0).raft.transfer_target == member; }));
  EXPECT_FALSE(std::ranges::contains(hosts_.status(0).paused_successors, member));
  ASSERT_TRUE(hosts_.until([&] { return hosts_.status(0).raft.transfer_target != member; }));
  EXPECT_EQ(hosts_.status(0).paused_successors.size(), SimHosts::kNodes);
  hosts_.pass(SimHosts::kElectionNs * 2 / 3);
  EXPECT_EQ(hosts_.status(0).paused_successors, std::vector{member});
  hosts_.pass(2 * SimHosts::kElectionNs);
  EXPECT_TRUE(hosts_.status(0).paused_successors.empty());
}

TEST_F(WeakReplicaTest, MajorityWithoutSpace_RefusesPutsThroughEveryNode_ButNotDeletions) {
  set_low(1);
  set_low(2);
  for (size_t node = 0; node < SimHosts::kNodes; ++node) {
    const Status refusal = hosts_.put(node, "k", "v");
    EXPECT_EQ(refusal.code(), StatusCode::kNoSpace);
    EXPECT_TRUE(refusal.message().starts_with("node 2 has")) << refusal.message();
    EXPECT_TRUE(erase(node).is_ok());
  }
  set_low(1, false);
  EXPECT_TRUE(hosts_.put(2, "k", "v").is_ok());
}

TEST_F(WeakReplicaTest, AllDisksLow_KeepsItsLeader) {
  is_reported_low_.fill(true);
  for (size_t node = 0; node < SimHosts::kNodes; ++node) set_low(node);
  hosts_.pass(10 * SimHosts::kElectionNs);
  EXPECT_TRUE(hosts_.leads(0));
  EXPECT_EQ(hosts_.put(1, "k", "v").code(), StatusCode::kNoSpace);
}

TEST_F(WeakReplicaTest, FollowerThatFallsBehind_ReturnsAWaitingRead_AndThenEachAtOnce) {
  set_disk_hung(1, true);
  ASSERT_TRUE(hosts_.put(0, "k", "v").is_ok());
  env::MonotonicTime began = hosts_.now();
  const ReadPermit first = read(1, kMayForward);
  EXPECT_TRUE(is_only_here(first.status)) << first.status.to_string();
  EXPECT_EQ(first.leader.node(), NodeId(1));
  EXPECT_LE(hosts_.now() - began, HostOptions().lag_ns_max() + 2 * SimHosts::kHeartbeatNs);
  began = hosts_.now();
  EXPECT_TRUE(is_only_here(read(1, kMayForward).status));
  EXPECT_LT(hosts_.now() - began, env::kMillisecond);

  EXPECT_EQ(listeners_[1].weakenings, 0);
  hosts_.pass(5 * SimHosts::kElectionNs);
  EXPECT_EQ(listeners_[1].weakenings, 1);
  EXPECT_TRUE(hosts_.status(1).is_weak);

  set_disk_hung(1, false);
  hosts_.pass(3 * SimHosts::kElectionNs);
  EXPECT_FALSE(hosts_.status(1).is_weak);
  EXPECT_TRUE(read(1, kMayForward).status.is_ok());
}

TEST_F(WeakReplicaTest, ReadThatCannotBeForwarded_WaitsForTheFollower) {
  set_disk_hung(1, true);
  ASSERT_TRUE(hosts_.put(0, "k", "v").is_ok());
  const SimHosts::Read value = hosts_.start_read(1, "k");
  hosts_.pass(2 * SimHosts::kElectionNs);
  EXPECT_FALSE(value->has_value());
  set_disk_hung(1, false);
  ASSERT_TRUE(hosts_.until([&] { return value->has_value(); }));
  EXPECT_EQ(**value, "v");
}

TEST_F(WeakReplicaTest, StalledReplicaThatLosesItsLeader_ReturnsReadsAndWrites) {
  set_disk_hung(1, true);
  ASSERT_TRUE(hosts_.put(0, "k", "v").is_ok());
  hosts_.pass(2 * SimHosts::kElectionNs);
  for (const size_t other : {0u, 2u}) hosts_.cut(1, other, true);
  ASSERT_TRUE(hosts_.until([&] { return !hosts_.status(1).raft.soft_state.leader; }));
  EXPECT_TRUE(is_only_here(read(1, kMayForward).status));
  std::optional<Status> written;
  hosts_.host(1).write_within(kMayForward, SimHosts::kGroup, kv::encode_put("k", "w"),
                              hosts_.host(1).executor(0),
                              [&](const WriteResult& result) { written = result.status; });
  ASSERT_TRUE(hosts_.until([&] { return written.has_value(); }, 2 * SimHosts::kHeartbeatNs));
  EXPECT_TRUE(is_only_here(*written));
  set_disk_hung(1, false);
}

TEST_F(WeakReplicaTest, BusyFollowerThatAppliesInSweeps_IsNotWeak) {
  for (int i = 0; i < 500; ++i) {
    ASSERT_TRUE(hosts_.put(0, "k", std::to_string(i)).is_ok());
    hosts_.pass(SimHosts::kHeartbeatNs / 10);
  }
  EXPECT_TRUE(read(1, kMayForward).status.is_ok());
  EXPECT_EQ(listeners_[1].weakenings, 0);
}

TEST_F(WeakReplicaTest, ReplicaThatWasReplacedDuringAnAbsence_ReturnsItsRequests) {
  hosts_.host(1).serve_until(Patience::kNever, {SimHosts::kGroup});
  EXPECT_TRUE(is_only_here(read(1, kMayForward).status));
}

TEST_F(WeakReplicaTest, StoppingNode_ReturnsWrites_UnlessItMayHaveBeenRemoved) {
  hosts_.host(1).drain(SimHosts::kElectionNs, hosts_.host(1).executor(0), [] {});
  EXPECT_TRUE(is_only_here(hosts_.put(1, "k", "v")));
  hosts_.host(1).serve_until({INT64_MIN}, {});
  for (const Status& refusal : {hosts_.put(1, "k", "v"), read(1, kMayForward).status}) {
    EXPECT_EQ(refusal.code(), StatusCode::kUnavailable);
    EXPECT_FALSE(is_only_here(refusal));
  }
}

/// The second worker has no replica, but a node sends no pulse while it hangs.
class HungWorkerTest : public ::testing::Test {
 protected:
  static HostOptions with_two_workers() {
    HostOptions options;
    options.workers = 2;
    return options;
  }
  HungWorkerTest() { hosts_.pass(3 * SimHosts::kElectionNs); }
  ~HungWorkerTest() override {
    for (size_t node = 0; node < SimHosts::kNodes; ++node) set_hung(node, false);
  }
  void set_hung(size_t node, bool hangs) { hosts_.machine(node).set_paused("worker-1", hangs); }
  static GroupId group_of_first_worker() {
    GroupId group{1};
    while (worker_of_group(group, 2) != 0) ++group.value;
    return group;
  }

  const GroupId group_ = group_of_first_worker();
  SimHosts hosts_{1, with_two_workers(), group_};
};

TEST_F(HungWorkerTest, BusyLeaderOnAnotherWorker_HandsOver_AndGetsNoLeadershipBack) {
  set_hung(0, true);
  for (int i = 0; i < 40; ++i) {
    ASSERT_TRUE(hosts_.put(1, "k", "v").is_ok());
    hosts_.pass(SimHosts::kHeartbeatNs);
  }
  EXPECT_FALSE(hosts_.leads(0));
  for (const size_t node : {1U, 2U}) {
    hosts_.host(node).transfer_leadership(group_, ReplicaId::make(NodeId(1), 1));
  }
  hosts_.pass(SimHosts::kElectionNs);
  EXPECT_FALSE(hosts_.leads(0));
}

TEST_F(HungWorkerTest, OnAllNodes_LeavesTheOtherGroupsWorking) {
  for (size_t node = 0; node < SimHosts::kNodes; ++node) set_hung(node, true);
  hosts_.pass(6 * SimHosts::kElectionNs);
  EXPECT_TRUE(hosts_.put(1, "k", "v").is_ok());
}

TEST_F(HungWorkerTest, OnAllNodes_ALateTickCausesNoFurtherElection) {
  for (size_t node = 0; node < SimHosts::kNodes; ++node) set_hung(node, true);
  hosts_.pass(6 * SimHosts::kElectionNs);
  ASSERT_TRUE(hosts_.put(1, "k", "v").is_ok());
  const Term term = hosts_.status(1).raft.hard_state.term;
  for (size_t node = 0; node < SimHosts::kNodes; ++node) hosts_.set_paused(node, true);
  hosts_.pass(3 * SimHosts::kHeartbeatNs);
  for (size_t node = 0; node < SimHosts::kNodes; ++node) hosts_.set_paused(node, false);
  hosts_.pass(6 * SimHosts::kElectionNs);
  EXPECT_EQ(hosts_.status(1).raft.hard_state.term, term);
}

TEST(OnlyHere, UnknownOutcomeThatQuotesSuchARefusal_IsNone) {
  const Status refusal = only_here({StatusCode::kUnavailable, "the replica has stopped"});
  EXPECT_TRUE(is_only_here(refusal));
  EXPECT_FALSE(
      is_only_here({StatusCode::kUnknownOutcome, "it may be applied. " + refusal.message()}));
}

}  // namespace
}  // namespace multiraft::host::testing
