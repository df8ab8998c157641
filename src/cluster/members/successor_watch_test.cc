#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/cluster_version.h"
#include "cluster/placer/placement_options.h"
#include "cluster/testing/fake_cluster.h"

namespace multiraft::cluster {
namespace {

using namespace testing;
using registry::OperationState;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// Group 7 is on the first three nodes. The cluster has no ranges, so placement does not run.
class SuccessorWatchTest : public ::testing::Test {
 protected:
  void TearDown() override {
    EXPECT_THAT(cluster_.violations(), IsEmpty());
    EXPECT_THAT(voter_counts_, Each(3u));
  }
  void start(uint64_t nodes) {
    for (uint64_t id = 1; id <= nodes; ++id) {
      cluster_.node(id).versions = {1, kNewestClusterVersion};
      ASSERT_TRUE(cluster_.start(id, StartOptions{id == 1 ? 0U : 1U, 1, true, false}));
      const size_t voters = id == 2 ? 1 : id;
      ASSERT_TRUE(cluster_.run_until(
          [&] { return cluster_.ready(id) && cluster_.voters(1).size() == voters; }));
    }
    ASSERT_TRUE(cluster_.create_group(1, 7, {1, 2, 3}));
    cluster_.run_for(5 * env::kSecond);
    cluster_.elect(7, 1);
    cluster_.after_change = [this](GroupId group, const raft::ConfState& conf) {
      if (group == GroupId(7)) voter_counts_.push_back(conf.voters.size());
    };
  }
  registry::OperationId set(const std::vector<uint64_t>& voters) {
    registry::ChangeMembers change{GroupId(7), true, true, {}};
    for (const uint64_t node : voters) change.members.push_back({NodeId(node)});
    return cluster_.propose(1, change).operation;
  }
  ChangeResult remove(uint64_t node) {
    return cluster_.change(1, registry::RemoveNode{NodeId(node), {}}, {20 * env::kSecond, false});
  }
  registry::OperationId replace_3_by_dead_4() {
    cluster_.kill(4);
    return cluster_.propose(1, registry::RemoveNode{NodeId(3), {NodeId(4)}}).operation;
  }
  const registry::OperationRecord& operation(registry::OperationId id) {
    return *cluster_.view(1).operations().find(id);
  }
  /// The operation runs until shortly before `dead_after_ns`, and ends shortly afterwards.
  OperationState end_of(registry::OperationId id) {
    cluster_.run_for(PlacementOptions().dead_after_ns - 10 * env::kSecond);
    EXPECT_TRUE(operation(id).is_running());
    EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 2, 3));
    cluster_.run_for(20 * env::kSecond);
    return operation(id).state;
  }

  FakeCluster cluster_;
  std::vector<size_t> voter_counts_;
};

TEST_F(SuccessorWatchTest, SuccessorReturnsInTime_TakesOver) {
  start(4);
  const registry::OperationId removal = replace_3_by_dead_4();
  cluster_.run_for(60 * env::kSecond);
  ASSERT_TRUE(cluster_.start(4));
  EXPECT_TRUE(cluster_.run_until([&] { return !operation(removal).is_running(); }));
  EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 2, 4));
}

TEST_F(SuccessorWatchTest, SuccessorStaysAway_AnotherNodeTakesOver) {
  start(5);
  EXPECT_EQ(end_of(replace_3_by_dead_4()), OperationState::kDone);
  EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 2, 5));
}

TEST_F(SuccessorWatchTest, NoOtherNodeIsLeft_TheRemovalFails_UntilTheDeadNodeIsRemoved) {
  start(4);
  const registry::OperationId removal = replace_3_by_dead_4();
  EXPECT_EQ(end_of(removal), OperationState::kFailed);
  EXPECT_THAT(operation(removal).detail, HasSubstr("Start node 4"));
  const LogIndex last = cluster_.group(0).last();
  cluster_.run_for(30 * env::kSecond);
  EXPECT_EQ(cluster_.group(0).last(), last) << "a dead node causes no further entries";

  EXPECT_EQ(remove(3).state, OperationState::kFailed);
  EXPECT_EQ(remove(4).state, OperationState::kDone);
  cluster_.after_change = nullptr;
  EXPECT_EQ(remove(3).state, OperationState::kDone);
  EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 2));
}

TEST_F(SuccessorWatchTest, OnlyGroupZeroNeedsTheDeadNode_ItKeepsThreeVoters) {
  start(4);
  ASSERT_TRUE(cluster_.propose(1, registry::DeleteGroup{GroupId(7)}).is_ok());
  cluster_.kill(4);
  const registry::OperationId removal = remove(3).operation;
  cluster_.run_for(60 * env::kSecond);
  EXPECT_THAT(cluster_.voters(0), ElementsAre(1, 2, 3));
  ASSERT_TRUE(cluster_.start(4));
  EXPECT_TRUE(cluster_.run_until([&] { return !operation(removal).is_running(); }));
  EXPECT_THAT(cluster_.voters(0), ElementsAre(1, 2, 4));
}

TEST_F(SuccessorWatchTest, DeadVoterAndDeadSuccessor_TheGroupIsAsBefore) {
  start(5);
  cluster_.kill(3);
  cluster_.kill(4);
  cluster_.elect(0, 1);
  EXPECT_EQ(end_of(set({1, 2, 4})), OperationState::kFailed);
  EXPECT_THAT(cluster_.learners(7), IsEmpty());
}

TEST_F(SuccessorWatchTest, CancellationRacesTheJointChange_ThreeVotersRemain) {
  start(5);
  cluster_.takes_command = [](NodeId, const registry::RegistryCommand& command) {
    return !std::holds_alternative<registry::VoteMoved>(command);
  };
  const registry::OperationId change = set({1, 4, 5});
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.voters(7).back() == 5; }));
  ASSERT_TRUE(cluster_.propose(1, registry::CancelOperation{change}).is_ok());
  cluster_.takes_command = nullptr;
  cluster_.run_for(30 * env::kSecond);
  EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 4, 5));
  EXPECT_EQ(cluster_.view(1).group(GroupId(7))->members.size(), 3u);
}

}  // namespace
}  // namespace multiraft::cluster
