// Elections that the host starts ahead of the election timeout.

#include "host/testing/one_group.h"

namespace multiraft::host::testing {
namespace {

using ReplicaElectionTest = ReplicaTest;

TEST_F(ReplicaElectionTest, CampaignThatWasPlannedBeforeALeader_DoesNotDisturbItsSuccessor) {
  create({1, 2, 3});
  group_->campaign_later(env::kMillisecond);
  step(raft::MessageType::kHeartbeat, 2, [](raft::Message& m) { m.term = Term(2); });
  ASSERT_EQ(group_->core().leader(), replica(2));
  step(raft::MessageType::kVoteResp, 3, [](raft::Message& m) { m.term = Term(3); });
  ASSERT_EQ(group_->core().leader(), raft::kNoReplica);
  env_.advance(env::kMillisecond);
  run();
  EXPECT_EQ(group_->core().role(), raft::Role::kFollower);
}

TEST_F(ReplicaElectionTest, LeaderWhoseFollowersHaveYetToRespond_WaitsToHandOver) {
  create({1, 2, 3});
  group_->campaign_later(0);
  env_.advance(1);
  run();
  step(raft::MessageType::kPreVoteResp, 2, [](raft::Message& m) { m.term = Term(2); });
  step(raft::MessageType::kVoteResp, 2, [](raft::Message&) {});
  ASSERT_EQ(group_->core().role(), raft::Role::kLeader);
  EXPECT_FALSE(group_->transfer_leadership_away());
  step(raft::MessageType::kAppResp, 3, [](raft::Message& m) { m.index = LogIndex(2); });
  EXPECT_FALSE(group_->transfer_leadership_away());
  EXPECT_EQ(group_->core().status().transfer_target, replica(3));
}

}  // namespace
}  // namespace multiraft::host::testing
