// What saves messages between a leader and its followers: quick reads and patience.

#include <gtest/gtest.h>

#include "raft/core.h"
#include "raft/testing/group.h"

namespace multiraft::raft {
namespace {

void thrifty(Config& config) {
  config.quick_reads = true;
  config.announce_commits = false;
}

void lead_and_write(testing::Group& group) {
  group.elect(1);
  group.propose(1, "a");
}

Message read_request_of(testing::Replica& follower) {
  follower->read_index(ReadId(7));
  follower.pump();
  return follower.take_sent(MessageType::kReadIndex).at(0);
}

bool is_answered_at_once(testing::Replica& leader, Message request) {
  EXPECT_TRUE(leader.receive(std::move(request)).is_ok());
  return !leader.take_sent(MessageType::kReadIndexResp).empty();
}

bool confirms_at_once(const ConfState& conf, uint64_t follower) {
  testing::Group group(conf, thrifty);
  lead_and_write(group);
  return is_answered_at_once(group[1], read_request_of(group[follower]));
}

TEST(QuickRead, OfThreeVoters_TakesTwoMessagesAndBringsTheCommitIndex) {
  testing::Group group(3, thrifty);
  lead_and_write(group);
  ASSERT_LT(group[2]->commit_index(), group[1]->commit_index());
  ASSERT_TRUE(group[1].receive(read_request_of(group[2])).is_ok());
  const std::vector<Message> sent = group[1].take_sent();
  ASSERT_EQ(sent.size(), 1U);
  ASSERT_TRUE(group[2].receive(sent[0]).is_ok());
  ASSERT_EQ(group[2].reads.size(), 1U);
  EXPECT_EQ(group[2].reads[0].index, group[1]->commit_index());
  EXPECT_EQ(group[2]->applied_index(), group[1]->commit_index());
}

TEST(QuickRead, AnswerAboutAnotherEntry_CommitsNothing) {
  testing::Group group(3, thrifty);
  lead_and_write(group);
  ASSERT_TRUE(group[1].receive(read_request_of(group[2])).is_ok());
  Message answer = group[1].take_sent().at(0);
  answer.log_term = answer.log_term + 1;
  ASSERT_TRUE(group[2].receive(answer).is_ok());
  EXPECT_LT(group[2]->commit_index(), answer.index);
}

TEST(QuickRead, WithoutTheLeadersTerm_NeedsARound) {
  for (const Term term : {Term(), Term(2)}) {
    testing::Group group(3, thrifty);
    lead_and_write(group);
    Message request = read_request_of(group[2]);
    request.log_term = term;
    EXPECT_FALSE(is_answered_at_once(group[1], request));
  }
}

TEST(QuickRead, OfFourVoters_NeedsARound) {
  EXPECT_FALSE(confirms_at_once(testing::conf_of({1, 2, 3, 4}), 2));
}

TEST(QuickRead, OfALearner_NeedsARound) {
  EXPECT_TRUE(confirms_at_once(testing::conf_of({1, 2, 3}, {4}), 3));
  EXPECT_FALSE(confirms_at_once(testing::conf_of({1, 2, 3}, {4}), 4));
}

TEST(QuickRead, InAJointConfiguration_NeedsARound) {
  ConfState conf = testing::conf_of({1, 2, 3});
  conf.voters_outgoing = testing::conf_of({1, 3}).voters;
  EXPECT_FALSE(confirms_at_once(conf, 2));
}

TEST(QuickRead, AtALeaderThatWasRemoved_NeedsARound) {
  testing::Group group(4, [](Config& config) {
    thrifty(config);
    config.step_down_on_removal = false;
  });
  lead_and_write(group);
  group.change(1, testing::change_of({{ConfChangeOp::kRemove, ReplicaId(1)}}));
  ASSERT_EQ(group[1]->role(), Role::kLeader);
  ASSERT_EQ(group[1]->conf_state().voters.size(), 3U);
  EXPECT_FALSE(is_answered_at_once(group[1], read_request_of(group[2])));
}

TEST(PatientFollower, CommitIsNoNews_UntilItsPatienceEnds) {
  testing::Group group(3, thrifty);
  group[2]->set_patient(true);
  group[3]->set_patient(true);
  lead_and_write(group);
  EXPECT_FALSE(group[1]->commit_is_news());
  group[2]->set_patient(false);
  group.settle();
  EXPECT_EQ(group[2]->commit_index(), group[1]->commit_index());
  EXPECT_LT(group[3]->commit_index(), group[1]->commit_index());
  group.tick();
  EXPECT_EQ(group[3]->commit_index(), group[1]->commit_index());
}

TEST(PatientFollower, PatienceEndsDuringAnAppend_TheLeaderHearsThatLast) {
  testing::Group group(3, thrifty);
  group.elect(1);
  group[2]->set_patient(true);
  group[3]->set_patient(true);
  group[2].hold_appends = true;
  group.propose(1, "a");
  group[2]->set_patient(false);
  group.settle();
  while (!group[2].appends.empty()) group[2].complete_append();
  group.settle();
  EXPECT_EQ(group[2]->commit_index(), group[1]->commit_index());
}

}  // namespace
}  // namespace multiraft::raft
