// What one replica keeps for members that lag, and how it probes them.

#include "host/testing/one_group.h"

namespace multiraft::host::testing {
namespace {

/// The leader of five voters, of which 4 and 5 may lag.
class ReplicaBacklogTest : public ReplicaTest {
 protected:
  ReplicaBacklogTest() {
    options_.compaction.backlog_bytes_max = 20'000;
    state_.durable = LogIndex(1'000'000);
    create({1, 2, 3, 4, 5});
    group_->campaign_later(0);
    env_.advance(1);
    run();
    for (const uint64_t from : {2U, 3U}) {
      step(raft::MessageType::kPreVoteResp, from, [](raft::Message& m) { m.term = Term(2); });
    }
    for (const uint64_t from : {2U, 3U}) {
      step(raft::MessageType::kVoteResp, from, [](raft::Message&) {});
    }
    EXPECT_EQ(group_->core().role(), raft::Role::kLeader);
  }

  void acknowledge(uint64_t from, uint64_t index) {
    step(raft::MessageType::kAppResp, from, [&](raft::Message& m) { m.index = LogIndex(index); });
  }
  /// Each entry counts as 34 bytes.
  void commit(int entries) {
    for (int i = 0; i < entries / 10; ++i) {
      write(10);
      for (const uint64_t from : {2U, 3U}) acknowledge(from, log().last_index().value);
    }
  }
};

TEST_F(ReplicaBacklogTest, MemberThatNeverReturns_IsGivenUp_ButNotOneThatLeftLater) {
  commit(400);
  EXPECT_EQ(log().first_index(), LogIndex(2));
  acknowledge(4, 400);
  commit(400);
  EXPECT_EQ(log().first_index(), LogIndex(401));
  EXPECT_EQ(group_->log_backlog().bytes, 34 * group_->log_backlog().entries);
  services_->sent.clear();
  pass(options_.heartbeat_ns);
  const auto heartbeat =
      std::ranges::find(services_->sent, raft::MessageType::kHeartbeat, &raft::Message::type);
  ASSERT_NE(heartbeat, services_->sent.end());
  EXPECT_EQ(heartbeat->index, LogIndex(400));
}

TEST_F(ReplicaBacklogTest, LowDisk_EndsTheBacklog) {
  commit(400);
  services_->low = true;
  group_->cut_log();
  EXPECT_EQ(log().bytes(), 0U);
}

TEST_F(ReplicaBacklogTest, SnapshotOnRequest_EndsTheBacklog) {
  commit(400);
  group_->cut_for_space();
  EXPECT_EQ(log().bytes(), 0U);
}

TEST_F(ReplicaBacklogTest, TailThatTheWorkerReleases_JoinsTheBacklog) {
  commit(50);
  group_->release_log_tail();
  EXPECT_EQ(group_->log_tail().bytes, 0U);
  EXPECT_EQ(group_->log_backlog().bytes, log().bytes());
  EXPECT_EQ(log().first_index(), LogIndex(2));
}

TEST_F(ReplicaBacklogTest, OldEntries_AreDeleted_AsFarAsEveryMemberHasThem) {
  commit(50);
  const LogIndex old = log().last_index();
  group_->age_log_entries();
  commit(20);
  acknowledge(4, 30);
  acknowledge(5, 70);
  EXPECT_TRUE(group_->trim_old_entries());
  EXPECT_EQ(log().first_index(), LogIndex(2));
  group_->age_log_entries();
  EXPECT_TRUE(group_->trim_old_entries());
  EXPECT_EQ(log().first_index(), LogIndex(31));
  EXPECT_EQ(group_->log_backlog().entries, old.value - 30);
  acknowledge(4, 70);
  EXPECT_TRUE(group_->trim_old_entries());
  EXPECT_EQ(log().first_index(), old + 1);
}

TEST_F(ReplicaBacklogTest, UnacknowledgedProbe_IsRepeatedWithoutEntries) {
  commit(50);
  services_->sent.clear();
  for (int i = 0; i < 3; ++i) {
    step(raft::MessageType::kHeartbeatResp, 4, [](raft::Message&) {});
    commit(10);
  }
  size_t probes = 0;
  for (const raft::Message& message : services_->sent) {
    if (message.to != replica(4) || message.type != raft::MessageType::kApp) continue;
    ++probes;
    EXPECT_TRUE(message.entries.empty());
  }
  EXPECT_EQ(probes, 3U);
}

using FollowerBacklogTest = ReplicaTest;

TEST_F(FollowerBacklogTest, LeaderAssumesAPositionBeforeTheLog_AllEntriesStay) {
  options_.compaction.backlog_bytes_max = 20'000;
  state_.durable = LogIndex(1'000'000);
  create({1, 2, 3});
  const auto receive_and_trim = [&](uint64_t entries, uint64_t common) {
    step(raft::MessageType::kHeartbeat, 2, [&](raft::Message& m) { m.index = LogIndex(common); });
    step(raft::MessageType::kApp, 2, [&](raft::Message& m) {
      m.index = m.commit = log().last_index();
      m.log_term = *log().term(m.index);
      for (uint64_t i = 0; i < entries; ++i) {
        raft::Entry& entry = m.entries.emplace_back();
        entry.index = ++m.commit;
        entry.term = m.term;
      }
    });
    pass(2 * options_.heartbeat_ns);
    for (int i = 0; i < 2; ++i) group_->age_log_entries();
    EXPECT_TRUE(group_->trim_old_entries());
  };
  receive_and_trim(50, 30);
  ASSERT_EQ(log().first_index(), LogIndex(31));
  receive_and_trim(200, 10);
  EXPECT_EQ(log().first_index(), LogIndex(31));
  receive_and_trim(1, 240);
  EXPECT_EQ(log().first_index(), LogIndex(241));
}

}  // namespace
}  // namespace multiraft::host::testing
