// A process that restarts while other nodes still remember its requests, leases of leaders
// that others cannot reach, and damaged data on arrival. Whole hosts on simulated
// machines.

#include <gtest/gtest.h>

#include "host/testing/sim_hosts.h"

namespace multiraft::host::testing {
namespace {

constexpr uint64_t kSeeds = 12;

HostOptions with_leases() {
  HostOptions options;
  options.leases = true;
  options.hibernate = false;  // The lease of an idle group would run out.
  return options;
}

// trap 15. A leader keeps a forwarded write for the request timeout and answers once it is
// committed. By then another process may be running under the same node id.
TEST(Restart, ForwardedWrite_OfTheNextProcess_IsNotAcknowledgedByTheAnswerToAnEarlierOne) {
  uint64_t seeds_checked = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimHosts s(seed);
    const size_t leader = 0, asker = 1, other = 2;
    ASSERT_TRUE(s.put(leader, "k", "v").is_ok());
    s.pass(SimHosts::kElectionNs);
    s.crash(other);
    // The entry of the first write cannot be committed.
    s.network().set_cut(SimHosts::name(leader), SimHosts::name(asker), true);
    const LogIndex before = s.status(leader).last_index;
    const auto first = s.start_write(asker, kv::encode_put("first", "1"));
    if (!s.until([&] { return s.status(leader).last_index > before; }, env::kSecond / 4)) continue;
    s.crash(asker);
    s.network().mend_all();
    s.start(asker);
    const auto second = s.start_write(asker, kv::encode_put("second", "2"));
    if (!s.until([&] { return second->has_value(); }, 4 * env::kSecond)) continue;
    if (!(*second)->status.is_ok()) continue;
    EXPECT_NE((*second)->index, before + 1) << "acknowledged with the index of the first write";
    // An acknowledged write survives the loss of its leader and a power failure of its sender.
    s.crash(leader);
    s.crash(asker, env::CrashMode::kKeepNone);
    s.start(asker);
    s.start(other);
    EXPECT_EQ(s.get(asker, "second"), "2");
    ++seeds_checked;
  }
  EXPECT_GT(seeds_checked, 0U) << "no seed reached the scenario";
}

// trap 15
TEST(Restart, Read_OfTheNextProcess_IsNotConfirmedByARoundFromBeforeIt) {
  uint64_t seeds_checked = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimHosts s(seed);
    const size_t leader = 0, asker = 1, other = 2;
    ASSERT_TRUE(s.put(leader, "x", "old").is_ok());
    s.pass(SimHosts::kElectionNs + SimHosts::kHeartbeatNs / 20);
    s.network().set_cut(SimHosts::name(leader), SimHosts::name(asker), true);
    s.network().set_cut(SimHosts::name(leader), SimHosts::name(other), true);
    const auto unanswered = s.start_read(asker, "x");
    s.pass(2 * env::kMillisecond);  // The leader's heartbeats are on their way and get lost.
    s.crash(asker);
    s.network().mend_all();
    s.network().break_connections(SimHosts::name(leader), SimHosts::name(other));
    const auto write = s.start_write(leader, kv::encode_put("x", "new"));
    if (!s.until([&] { return write->has_value(); }, 60 * env::kMillisecond)) continue;
    if (!(*write)->status.is_ok()) continue;
    s.start(asker);
    s.machine(asker).set_paused("log-0", true);  // It has not applied the write yet.
    const auto read = s.start_read(asker, "x");
    s.until([&] { return read->has_value(); }, env::kSecond);
    s.machine(asker).set_paused("log-0", false);
    ASSERT_TRUE(s.until([&] { return read->has_value(); }));
    EXPECT_EQ(**read, "new");
    ++seeds_checked;
  }
  EXPECT_GT(seeds_checked, 0U) << "no seed reached the scenario";
}

TEST(Lease, Leader_ThatStoodStill_DoesNotServeFromALeaseThatRanOutMeanwhile) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimHosts s(seed, with_leases());
    ASSERT_TRUE(s.put(0, "x", "old").is_ok());
    s.pass(SimHosts::kElectionNs);
    ASSERT_EQ(s.get(0, "x", ReadMode::kLease), "old");
    s.set_paused(0, true);
    s.cut(0, 1, true);  // Messages to it are delayed, as when a machine is moved.
    s.cut(0, 2, true);
    ASSERT_TRUE(s.until([&] { return s.leads(1) || s.leads(2); }));
    ASSERT_TRUE(s.put(s.leads(1) ? 1 : 2, "x", "new").is_ok());
    s.set_paused(0, false);
    for (int i = 0; i < 20; ++i) {
      const auto read = s.start_read(0, "x", ReadMode::kLease);
      s.pass(10 * env::kMillisecond);
      EXPECT_FALSE(read->has_value()) << "served by itself: " << **read;
    }
    s.network().mend_all();
    EXPECT_EQ(s.get(0, "x", ReadMode::kLease), "new");
  }
}

TEST(Lease, Member_ThatRestarts_DoesNotElectAnotherLeaderWithinItsPromise) {
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    SimHosts s(seed, with_leases());
    const size_t leader = 0, member = 1, other = 2;
    ASSERT_TRUE(s.put(leader, "x", "old").is_ok());
    s.cut(leader, other, true);
    s.pass(2 * SimHosts::kElectionNs);  // It would lead if anybody voted for it.
    ASSERT_TRUE(s.leads(leader));
    ASSERT_EQ(s.get(leader, "x", ReadMode::kLease), "old");
    s.cut(leader, member, true);
    s.crash(member);
    s.start(member);
    const auto write = s.start_write(member, kv::encode_put("x", "new"));
    for (int i = 0; i < 400; ++i) {
      s.pass(10 * env::kMillisecond);
      const bool acknowledged = write->has_value();
      const auto read = s.start_read(leader, "x", ReadMode::kLease);
      s.pass(env::kMillisecond);
      if (acknowledged && read->has_value()) {
        EXPECT_NE(**read, "old");
      }
    }
    ASSERT_TRUE(write->has_value());
    EXPECT_TRUE((*write)->status.is_ok()) << (*write)->status.to_string();
  }
}

// The request decides how it is confirmed. A lease must not weaken a linearizable read.
TEST(Lease, LinearizableRead_OfALeaderThatReachesNobody_IsNotServed) {
  SimHosts s(1, with_leases());
  ASSERT_TRUE(s.put(0, "x", "old").is_ok());
  s.pass(SimHosts::kElectionNs);
  s.cut(0, 1, true);
  s.cut(0, 2, true);
  const auto by_lease = s.start_read(0, "x", ReadMode::kLease);
  const auto confirmed = s.start_read(0, "x", ReadMode::kLinearizable);
  s.pass(50 * env::kMillisecond);
  EXPECT_TRUE(by_lease->has_value());
  EXPECT_FALSE(confirmed->has_value());
}

TEST(Lease, LeaseRead_OfGroupZero_IsConfirmedByARound) {
  for (const GroupId group : {GroupId(0), SimHosts::kGroup}) {
    SimHosts s(1, with_leases(), group);
    ASSERT_TRUE(s.put(0, "x", "old").is_ok());
    s.pass(SimHosts::kElectionNs);
    ASSERT_EQ(s.get(0, "x", ReadMode::kLease), "old");
    s.cut(0, 1, true);
    s.cut(0, 2, true);
    const auto read = s.start_read(0, "x", ReadMode::kLease);
    s.pass(SimHosts::kHeartbeatNs / 2);
    EXPECT_EQ(read->has_value(), group != GroupId(0)) << "group " << to_string(group);
  }
}

TEST(Lease, LeaseRead_WithoutPromises_IsConfirmedByARound) {
  SimHosts s(1);
  ASSERT_TRUE(s.put(0, "x", "old").is_ok());
  s.pass(SimHosts::kElectionNs);
  EXPECT_EQ(s.get(0, "x", ReadMode::kLease), "old");
  s.cut(0, 1, true);
  s.cut(0, 2, true);
  const auto read = s.start_read(0, "x", ReadMode::kLease);
  s.pass(50 * env::kMillisecond);
  EXPECT_FALSE(read->has_value());
}

// A follower's read takes two round trips, here six heartbeat intervals.
TEST(SlowNetwork, Read_WhoseRoundTakesManyHeartbeats_IsServed) {
  SimHosts s(1);
  ASSERT_TRUE(s.put(0, "x", "old").is_ok());
  s.pass(SimHosts::kElectionNs);
  constexpr int64_t kDelayNs = 3 * SimHosts::kHeartbeatNs / 2;
  s.network().set_delay({kDelayNs, kDelayNs});
  ASSERT_TRUE(s.put(1, "x", "new").is_ok());
  for (size_t i = 0; i < SimHosts::kNodes; ++i) EXPECT_EQ(s.get(i, "x"), "new") << i;
}

// trap 27. The change was decided with a registry that may be outdated by now.
TEST(Membership, ChangeThatWasDecidedInAnotherTerm_IsRefused) {
  SimHosts s(1);
  raft::ConfChange change;
  change.changes = {{raft::ConfChangeOp::kRemove, ReplicaId::make(NodeId(3), 1)}};
  std::optional<Status> answer;
  s.host(0).change_membership(SimHosts::kGroup, s.status(0).raft.hard_state.term - 1, change,
                              s.host(0).executor(0),
                              [&](Status status) { answer = std::move(status); });
  ASSERT_TRUE(s.until([&] { return answer.has_value(); }));
  EXPECT_EQ(answer->code(), StatusCode::kNotLeader);
}

// trap 38. Data that changed in the memory of another node arrives in an intact frame. It must not
// reach the core, because the log ends the process if an entry fails its checksum.
TEST(Arrival, EntryThatFailsItsChecksum_IsRefusedByTheMemberThatGetsIt) {
  SimHosts s(1);
  ASSERT_TRUE(s.put(0, "x", "old").is_ok());
  s.pass(SimHosts::kElectionNs);
  const ReplicaStatus leader = s.status(0);
  raft::Message append;
  append.type = raft::MessageType::kApp;
  append.from = leader.raft.id;
  append.to = ReplicaId::make(NodeId(2), 1);
  append.term = leader.raft.hard_state.term;
  append.log_term = append.term;
  append.index = leader.last_index;
  append.entries.push_back({append.term, append.index + 1, raft::EntryType::kNormal,
                            kv::encode_put("x", "changed"), 12'345});
  s.host(0).executor(0).post([&] {
    EXPECT_TRUE(s.host(0).transport().worker(0).send(NodeId(2), {SimHosts::kGroup, append}));
  });
  s.pass(2 * SimHosts::kHeartbeatNs);
  EXPECT_EQ(s.stats(1).checksum_failures, 1U);
  EXPECT_EQ(s.status(1).last_index, leader.last_index);
  EXPECT_TRUE(s.put(1, "x", "new").is_ok());
}

TEST(Arrival, ForwardedWriteThatFailsItsChecksum_IsRefusedByTheLeader) {
  SimHosts s(1);
  ASSERT_TRUE(s.put(0, "x", "old").is_ok());
  s.host(1).executor(0).post([&] {
    wire::Request write;
    write.id = 1;
    write.kind = wire::RequestKind::kPropose;
    write.group = SimHosts::kGroup;
    write.payload = kv::encode_put("x", "changed");
    write.checksum = 12'345;
    EXPECT_TRUE(s.host(1).transport().worker(0).send(NodeId(1), std::move(write)));
  });
  s.pass(2 * SimHosts::kHeartbeatNs);
  EXPECT_EQ(s.stats(0).checksum_failures, 1U);
  EXPECT_EQ(s.get(0, "x"), "old");
}

TEST(Permit, EntriesAppliedInTheTurnOfTheRead_CountInItsIndex) {
  SimHosts s(1);
  ASSERT_TRUE(s.put(0, "k", "old").is_ok());
  const SimHosts::Write write = s.start_write(0, kv::encode_put("k", "new"));
  int asked = 0;
  int answered = 0;
  // During each pause a read queues up together with whatever arrives for the write.
  while (!write->has_value()) {
    s.set_paused(0, true);
    ++asked;
    s.host(0).read(SimHosts::kGroup, ReadMode::kLocal, [&](const ReadPermit& permit) {
      EXPECT_EQ(permit.applied_index, permit.state_machine->applied_index());
      ++answered;
    });
    s.pass(5 * env::kMillisecond);
    s.set_paused(0, false);
    ASSERT_TRUE(s.until([&] { return answered == asked; }));
  }
}

// The executor that gets the answer may outlive the host.
TEST(Restart, Stats_DeliveredAfterTheHostIsGone_AreThoseOfThatHost) {
  SimHosts s(1);
  const HostStats before = s.stats(0);
  std::optional<HostStats> late;
  s.set_paused(1, true);
  s.host(0).stats(s.host(1).executor(0), [&](HostStats stats) { late = std::move(stats); });
  s.pass(env::kMillisecond);
  s.crash(0);
  s.set_paused(1, false);
  ASSERT_TRUE(s.until([&] { return late.has_value(); }));
  EXPECT_EQ(late->groups, 1U);
  EXPECT_GE(late->transport.frames_sent, before.transport.frames_sent);
  EXPECT_GT(late->transport.frames_sent, 0U);
}

}  // namespace
}  // namespace multiraft::host::testing
