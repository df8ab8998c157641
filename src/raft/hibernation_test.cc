#include <gtest/gtest.h>

#include "raft/testing/group.h"

namespace multiraft::raft::testing {
namespace {

/// The replicas of these tests are all on one node; host/hibernation_test.cc has several.
struct FakeLiveness final : NodeLiveness {
  uint32_t silent_ticks(NodeId) const override { return silent; }
  uint32_t silent = 0;
};

/// Voters 1, 2 and 3, learner 4; 1 leads.
class HibernationTest : public ::testing::Test {
 protected:
  explicit HibernationTest(uint32_t promise_ms = 0, bool announce_commits = true)
      : group_(conf_of({1, 2, 3}, {4}), [&](Config& config) {
          config.pre_vote = true;
          config.check_quorum = true;
          config.promise_ms = promise_ms;
          config.announce_commits = announce_commits;
          config.liveness = &liveness_;
        }) {
    group_.elect(1);
  }
  size_t hibernating() {
    size_t count = 0;
    for (uint64_t id = 1; id <= 4; ++id) count += group_[id]->hibernates() ? 1 : 0;
    return count;
  }
  void fall_asleep() {
    group_.tick(10);
    ASSERT_EQ(hibernating(), 4u);
  }
  /// Ticks the leader until it offers to hibernate, and keeps the offer for replica 2 back.
  Message intercept_offer() {
    Message offer;
    group_.lose = [&](const Message& message) {
      if (!message.hibernate || message.to != ReplicaId(2)) return false;
      offer = message;
      return true;
    };
    for (int i = 0; i < 10 && !offer.hibernate; ++i) group_.tick();
    group_.lose = {};
    EXPECT_TRUE(offer.hibernate);
    return offer;
  }

  FakeLiveness liveness_;
  Group group_;
};

// trap 47
TEST_F(HibernationTest, IdleGroup_SendsNothingAndKeepsItsLeader) {
  fall_asleep();
  group_.lose = [](const Message& message) {
    ADD_FAILURE() << message_type_name(message.type);
    return false;
  };
  group_[1]->report_unreachable(ReplicaId(2));
  group_.tick(100);
  for (uint64_t id = 1; id <= 4; ++id) {
    EXPECT_EQ(group_[id]->leader(), ReplicaId(1));
    EXPECT_FALSE(group_[id]->needs_ticks());
  }
  for (const MemberProgress& member : group_[1]->status().members) {
    EXPECT_TRUE(member.recent_active);
    EXPECT_EQ(member.state, ProgressState::kReplicate);
  }
}

// trap 46
TEST_F(HibernationTest, WriteThatAMemberMisses_KeepsTheLeaderAwakeUntilItHasIt) {
  fall_asleep();
  group_.isolate(4);
  group_.propose(1, "x");
  group_.tick(50);
  EXPECT_FALSE(group_[1]->hibernates());
  group_.heal();
  fall_asleep();
  EXPECT_EQ(group_[4]->applied_index(), group_[1]->last_index());
}

TEST_F(HibernationTest, ReadAtALeaderThatIsCutOff_IsRefused) {
  fall_asleep();
  group_.isolate(1);
  group_[1]->read_index(ReadId(1));
  group_.tick(20);
  ASSERT_EQ(group_[1].reads.size(), 1u);
  EXPECT_TRUE(group_[1].reads[0].failed);
}

TEST_F(HibernationTest, OfferThatIsLost_IsRepeated) {
  (void)intercept_offer();
  fall_asleep();
  EXPECT_EQ(group_[1]->term(), Term(1));
}

TEST_F(HibernationTest, OfferThatAnAppendOvertook_IsRefused) {
  const Message offer = intercept_offer();
  group_.propose(1, "x");
  ASSERT_TRUE(group_[2].receive(offer).is_ok());
  EXPECT_FALSE(group_[2]->hibernates());
}

TEST_F(HibernationTest, AgreementToAnEarlierOffer_DoesNotCount) {
  fall_asleep();
  group_.lose = [](const Message& message) { return message.from == ReplicaId(4); };
  group_[1]->wake();
  group_.tick(30);
  EXPECT_FALSE(group_[1]->hibernates());
}

TEST_F(HibernationTest, LearnerThatRestarts_FindsItsLeader) {
  fall_asleep();
  group_[4].restart();
  group_.tick(5);
  EXPECT_EQ(group_[4]->leader(), ReplicaId(1));
}

TEST_F(HibernationTest, LearnerOfALeaderThatHasSteppedDown_KnowsNoLeader) {
  group_.isolate(2);
  group_.isolate(3);
  group_.propose(1, "x");
  group_.tick(50);
  EXPECT_EQ(group_[4]->leader(), kNoReplica);
}

TEST_F(HibernationTest, FollowersThatWakeAlone_HoldNoElection) {
  fall_asleep();
  group_[2]->wake();
  group_[3]->wake();
  group_.tick(50);
  EXPECT_EQ(group_[2]->term(), Term(1));
  EXPECT_EQ(hibernating(), 4u);
}

TEST_F(HibernationTest, NodesWithoutPulses_NobodyHibernates_AndALeaderThatIsHeardStays) {
  liveness_.silent = 10;
  group_.tick(50);
  EXPECT_EQ(hibernating(), 0u);
  EXPECT_FALSE(group_[2]->give_up_silent_leader());
}

TEST_F(HibernationTest, LeaderThatMaySoonLoseItsQuorum_OffersNothing) {
  liveness_.silent = 6;
  group_.lose = [](const Message& message) {
    EXPECT_FALSE(message.hibernate);
    return false;
  };
  group_.tick(20);
}

TEST_F(HibernationTest, OfferOfANodeThatMaySoonBeSilent_IsRefused) {
  const Message offer = intercept_offer();
  liveness_.silent = 6;
  ASSERT_TRUE(group_[2].receive(offer).is_ok());
  liveness_.silent = 10;
  EXPECT_FALSE(group_[2]->give_up_silent_leader());
}

TEST_F(HibernationTest, SilenceOfTheNode_CountsAsSilenceOfTheLeader) {
  fall_asleep();
  liveness_.silent = 10;
  EXPECT_TRUE(group_[2]->give_up_silent_leader());
  EXPECT_EQ(group_[2]->leader(), kNoReplica);
}

class HibernationAfterAWriteTest : public HibernationTest {
 protected:
  HibernationAfterAWriteTest() : HibernationTest(0, /*announce_commits=*/false) {}
};

TEST_F(HibernationAfterAWriteTest, LoneWrite_TakesTwoRoundsOfMessages) {
  fall_asleep();
  size_t messages = 0;
  group_.lose = [&](const Message&) {
    ++messages;
    return false;
  };
  group_.propose(1, "x");
  group_[1]->announce_commit();
  group_.settle();
  fall_asleep();
  EXPECT_EQ(messages, 2u * 2 * 3);
  EXPECT_EQ(group_[4]->applied_index(), group_[1]->last_index());
}

class HibernationWithLeasesTest : public HibernationTest {
 protected:
  HibernationWithLeasesTest() : HibernationTest(800) {}
};

TEST_F(HibernationWithLeasesTest, Promise_HoldsAndEndsAsIfTheFollowerWereAwake) {
  fall_asleep();
  EXPECT_TRUE(group_[2]->needs_ticks());
  group_[3].tick(10);
  EXPECT_FALSE(group_[3]->needs_ticks());
  liveness_.silent = 10;
  EXPECT_FALSE(group_[2]->give_up_silent_leader());
  EXPECT_TRUE(group_[3]->give_up_silent_leader());
}

}  // namespace
}  // namespace multiraft::raft::testing
