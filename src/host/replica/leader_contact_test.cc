#include "host/replica/leader_contact.h"

#include <gtest/gtest.h>

#include "host/testing/sim_hosts.h"

namespace multiraft::host {
namespace {

constexpr env::MonotonicTime at(int64_t ns) { return {ns}; }

TEST(LeaderContact, Member_StarvesOnlyWhileItLacksEntriesAndReceivesNone) {
  LeaderContact contact;
  contact.note_received(at(10), LogIndex(5), LogIndex(5));
  contact.note_received(at(20), LogIndex(5), LogIndex(5));
  EXPECT_EQ(contact.starved_ns(LogIndex(5)), 0) << "the group is idle";
  contact.note_received(at(30), LogIndex(9), LogIndex(5));
  contact.note_received(at(70), LogIndex(9), LogIndex(5));
  EXPECT_EQ(contact.starved_ns(LogIndex(5)), 40);
  EXPECT_EQ(contact.starved_ns(LogIndex(6)), 0) << "it lags, but advances";
  contact.note_received(at(80), LogIndex(9), LogIndex(6));
  EXPECT_EQ(contact.starved_ns(LogIndex(6)), 0);
  contact.stood_still(at(500));
  contact.note_received(at(490), LogIndex(9), LogIndex(6));
  contact.note_received(at(510), LogIndex(9), LogIndex(6));
  EXPECT_EQ(contact.starved_ns(LogIndex(6)), 0) << "its own pause does not count";
}

TEST(LeaderContact, StateIsAsNewAsTheNewestCommitIndexThatItHasReached) {
  LeaderContact contact;
  EXPECT_EQ(contact.current_at(LogIndex(5)), LeaderContact::kNever);
  contact.heard(at(10), LogIndex(5), LogIndex(5));
  EXPECT_EQ(contact.current_at(LogIndex(5)), at(10));
  contact.heard(at(20), LogIndex(9), LogIndex(5));
  EXPECT_EQ(contact.current_at(LogIndex(5)), at(10)) << "it lags";
  // The index grows faster than entries are applied.
  contact.heard(at(30), LogIndex(12), LogIndex(8));
  EXPECT_EQ(contact.current_at(LogIndex(9)), at(20));
  contact.heard(at(40), LogIndex(12), LogIndex(12));
  EXPECT_EQ(contact.current_at(LogIndex(12)), at(40));
  contact.heard(at(35), LogIndex(12), LogIndex(12));
  EXPECT_EQ(contact.current_at(LogIndex(12)), at(40)) << "older news";
}

TEST(LeaderContact, WhatWaitedForAProcessThatStoodStill_DoesNotCount) {
  LeaderContact contact;
  contact.heard(at(10), LogIndex(5), LogIndex(5));
  contact.stood_still(at(100));
  EXPECT_EQ(contact.current_at(LogIndex(5)), LeaderContact::kNever);
  contact.heard(at(100), LogIndex(5), LogIndex(5));
  EXPECT_EQ(contact.current_at(LogIndex(5)), LeaderContact::kNever);
  contact.heard(at(101), LogIndex(5), LogIndex(5));
  EXPECT_EQ(contact.current_at(LogIndex(5)), at(101));
}

/// The last time at which this node's state was known to be complete.
env::MonotonicTime current_at(testing::SimHosts& hosts, size_t node) {
  std::optional<env::MonotonicTime> current;
  hosts.host(node).read(testing::SimHosts::kGroup, ReadMode::kLocal,
                        [&](const ReadPermit& permit) { current = permit.current_at; });
  EXPECT_TRUE(hosts.until([&] { return current.has_value(); }));
  return current.value_or(LeaderContact::kNever);
}

TEST(LeaderContact, Heartbeats_KeepMembersUpToDate_UntilTheyAreCutOff) {
  using testing::SimHosts;
  HostOptions options;
  options.hibernate = false;
  SimHosts hosts(1, options);
  ASSERT_TRUE(hosts.put(0, "k", "v").is_ok());
  hosts.pass(SimHosts::kElectionNs);
  EXPECT_LE(hosts.now() - current_at(hosts, 1), 2 * SimHosts::kHeartbeatNs);
  hosts.cut(0, 1, true);
  hosts.cut(1, 2, true);
  const env::MonotonicTime cut = hosts.now();
  ASSERT_TRUE(hosts.put(0, "k", "w").is_ok());
  hosts.pass(3 * SimHosts::kElectionNs);
  EXPECT_LE(current_at(hosts, 1), cut);
  EXPECT_GE(current_at(hosts, 1), cut + -2 * SimHosts::kHeartbeatNs);
}

}  // namespace
}  // namespace multiraft::host
