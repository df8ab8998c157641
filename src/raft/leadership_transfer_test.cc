// Leadership transfer: thesis 3.10.

#include <gtest/gtest.h>

#include "raft/core.h"
#include "raft/testing/group.h"

namespace multiraft::raft {
namespace {

using testing::change_of;
using testing::conf_of;
using testing::Group;
using testing::Ids;

TEST(Transfer310, Target_UpToDate_TakesOverAtOnce) {
  Group group(3);
  group.elect(1);
  group[1]->transfer_leadership(ReplicaId(3));
  group.settle();
  EXPECT_EQ(group[3]->role(), Role::kLeader);
  EXPECT_EQ(group[1]->leader(), ReplicaId(3));
}

TEST(Transfer310, Target_Behind_IsCaughtUpFirst) {
  Group group(3);
  group.elect(1);
  group.isolate(3);
  group.propose(1, "a");
  group.heal();
  group[1]->transfer_leadership(ReplicaId(3));
  EXPECT_EQ(group[1]->status().transfer_target, ReplicaId(3));
  group.tick();
  EXPECT_EQ(group[3]->role(), Role::kLeader);
}

// No scenario file covers this: a transfer overrides the promise to the old leader.
TEST(Transfer310, Target_WhileOthersHearTheLeader_IsElectedWithoutAPreVote) {
  Group group(3, [](Config& config) { config.check_quorum = config.pre_vote = true; });
  group.elect(1);
  group.tick(2);
  group[1]->transfer_leadership(ReplicaId(2));
  group[1].pump();
  for (Message& message : group[1].take_sent()) (void)group[2].receive(std::move(message));
  EXPECT_EQ(group[2]->role(), Role::kCandidate);
  const auto requests = group[2].sent;
  EXPECT_EQ(requests.size(), 2u);
  for (const Message& request : requests) {
    EXPECT_EQ(request.type, MessageType::kVote);
    EXPECT_TRUE(request.leadership_transfer);
  }
  group.settle();
  EXPECT_EQ(group[2]->role(), Role::kLeader);
}

// No scenario file covers this: no proposals during a transfer.
TEST(Transfer310, Proposal_DuringATransfer_IsDropped) {
  Group group(3);
  group.elect(1);
  group.isolate(3);
  group.propose(1, "a");
  group[1]->transfer_leadership(ReplicaId(3));
  const auto refused = group[1]->propose({testing::bytes("b")});
  EXPECT_EQ(refused.status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(group[1]->last_index(), LogIndex(2));
}

// trap 19
TEST(Transfer310, Target_Dead_IsGivenUpAfterAnElectionTimeout) {
  Group group(3);
  group.elect(1);
  group.isolate(3);
  group[1]->transfer_leadership(ReplicaId(3));
  group.tick(9);
  EXPECT_EQ(group[1]->status().transfer_target, ReplicaId(3));
  group.tick(1);
  EXPECT_EQ(group[1]->status().transfer_target, kNoReplica);
  EXPECT_TRUE(group[1]->propose({testing::bytes("b")}).is_ok());
}

// No scenario file covers this: a transfer ends if its target is removed.
TEST(Transfer310, Target_RemovedFromTheVoters_IsGivenUp) {
  for (const ConfChangeOp op : {ConfChangeOp::kRemove, ConfChangeOp::kAddLearner}) {
    Group group(4);
    group.elect(1);
    group.isolate(4);
    group[1].hold_applies = true;
    ASSERT_TRUE(group[1]->propose_conf_change(change_of({{op, ReplicaId(4)}})).is_ok());
    group.settle();
    group[1]->transfer_leadership(ReplicaId(4));
    EXPECT_EQ(group[1]->status().transfer_target, ReplicaId(4));
    group[1].hold_applies = false;
    while (!group[1].applies.empty()) group[1].complete_apply();
    EXPECT_EQ(group[1]->status().transfer_target, kNoReplica);
  }
}

TEST(Transfer310, Target_NoVoterOrItself_ChangesNothing) {
  Group group(conf_of({1, 2}, {3}));
  group.elect(1);
  for (uint64_t target : Ids{1, 3, 7}) {
    group[1]->transfer_leadership(ReplicaId(target));
    EXPECT_EQ(group[1]->status().transfer_target, kNoReplica) << target;
  }
  group[2]->transfer_leadership(ReplicaId(2));
  EXPECT_EQ(group[2]->role(), Role::kFollower);
}

}  // namespace
}  // namespace multiraft::raft
