// Idle groups on whole hosts, on simulated machines. No client wakes them in these tests unless the
// test says so: only the pulses of the nodes do.

#include <gtest/gtest.h>

#include "host/testing/sim_hosts.h"

namespace multiraft::host::testing {
namespace {

constexpr int64_t kElectionNs = SimHosts::kElectionNs;

bool hibernates(SimHosts& s, size_t node) { return s.stats(node).groups_hibernating == 1; }

void fall_asleep(SimHosts& s) {
  ASSERT_TRUE(s.put(0, "k", "v").is_ok());
  s.pass(3 * kElectionNs);
  for (size_t i = 0; i < SimHosts::kNodes; ++i) ASSERT_TRUE(hibernates(s, i)) << i;
}

TEST(Hibernation, IdleGroup_IsNotVisited_AndServesAtOnce) {
  SimHosts s(1);
  fall_asleep(s);
  const Term term = s.status(0).raft.hard_state.term;
  for (size_t i = 0; i < SimHosts::kNodes; ++i) {
    const uint64_t visits = s.stats(i).groups_visited;
    s.pass(30 * kElectionNs);
    EXPECT_EQ(s.stats(i).groups_visited, visits);
    const env::MonotonicTime asked = s.now();
    EXPECT_TRUE(s.put(i, "other", "v").is_ok());
    EXPECT_LT(s.now() - asked, SimHosts::kHeartbeatNs / 2);
    fall_asleep(s);
    EXPECT_EQ(s.get(i, "other"), "v");
    fall_asleep(s);
  }
  EXPECT_EQ(s.status(0).raft.hard_state.term, term);
}

TEST(Hibernation, LeadersNodeFreezes_AnotherLeadsSoon_AndTheOldOneServesNothingStale) {
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    HostOptions options;
    options.leases = seed % 2 == 0;
    SimHosts s(seed, options);
    fall_asleep(s);
    s.set_paused(0, true);
    s.pass(kElectionNs * 14 / 10);
    ASSERT_TRUE(s.leads(1) || s.leads(2)) << seed;
    ASSERT_TRUE(s.put(1, "k", "new").is_ok());
    s.pass(5 * kElectionNs);
    s.set_paused(0, false);
    EXPECT_EQ(s.get(0, "k", ReadMode::kLease), "new");
  }
}

TEST(Hibernation, LeadersProcessEnds_AnotherLeadsWithoutATimeout) {
  SimHosts s(1);
  fall_asleep(s);
  s.crash(0);
  s.pass(SimHosts::kHeartbeatNs);
  EXPECT_TRUE(s.leads(1) || s.leads(2));
}

TEST(Hibernation, LeaderIsCutOff_StepsDown) {
  SimHosts s(1);
  fall_asleep(s);
  s.cut(0, 1, true);
  s.cut(0, 2, true);
  s.pass(2 * kElectionNs);
  EXPECT_FALSE(s.leads(0));
}

TEST(Hibernation, OneFollowerDoesNotHearTheLeader_TheLeaderStays) {
  SimHosts s(1);
  fall_asleep(s);
  const Term term = s.status(0).raft.hard_state.term;
  s.cut(0, 1, true);
  s.pass(30 * kElectionNs);
  EXPECT_EQ(s.status(2).raft.hard_state.term, term);
}

TEST(Hibernation, MemberIsAway_TheOthersHibernate_AndItCatchesUpWhenItReturns) {
  SimHosts s(1);
  fall_asleep(s);
  s.set_paused(2, true);
  s.cut(0, 2, true);
  ASSERT_TRUE(s.put(0, "k", "new").is_ok());
  s.pass(20 * kElectionNs);
  EXPECT_TRUE(hibernates(s, 0) && hibernates(s, 1));
  s.cut(0, 2, false);
  s.set_paused(2, false);
  s.pass(3 * kElectionNs);
  EXPECT_EQ(s.get(2, "k", ReadMode::kLocal), "new");
}

TEST(Hibernation, LeadersReplicaIsGoneFromALiveNode_AWriteBringsAboutAnElection) {
  SimHosts s(1);
  fall_asleep(s);
  s.host(0).destroy_replica(SimHosts::kGroup, s.status(0).raft.id, s.host(0).executor(0),
                            [](const Status& status) { EXPECT_TRUE(status.is_ok()); });
  s.pass(kElectionNs);
  EXPECT_TRUE(s.put(1, "k", "new").is_ok());
}

TEST(Hibernation, SwitchedOff_NobodyHibernates) {
  HostOptions options;
  options.hibernate = false;
  SimHosts s(1, options);
  s.pass(5 * kElectionNs);
  for (size_t i = 0; i < SimHosts::kNodes; ++i) EXPECT_FALSE(hibernates(s, i));
}

}  // namespace
}  // namespace multiraft::host::testing
