#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "placement/testing/planner_fixtures.h"

namespace multiraft::placement {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST(Repair, DeadNode_IsReplacedAfterFiveMinutes) {
  SmallCluster cluster = four_nodes();
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.silence(3);
  cluster.pass(5 * kMinuteMs - 2000);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.pass(1000);
  EXPECT_THAT(cluster.plan_texts(), ElementsAre("move_replica range " + range_text(0) +
                                                " from node 3 to node 4: dead_node"));
}

TEST(Repair, ManySilentNodes_StopEverythingUnlessForced) {
  SmallCluster cluster = four_nodes();
  cluster.silence(3);
  cluster.silence(4);
  cluster.add_node(5);
  cluster.pass(10 * kMinuteMs);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  EXPECT_THAT(cluster.planner().summary().waiting, HasSubstr("2 of 5 nodes are unreachable"));
  EXPECT_THAT(cluster.planner().summary().waiting, HasSubstr("placement force"));
  EXPECT_FALSE(cluster.planner().summary().forced);
  cluster.planner().force();
  EXPECT_TRUE(cluster.planner().summary().forced);
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("move_replica 3>5 dead_node"));
}

TEST(Repair, Force_CoversOnlyTheCurrentSilences) {
  SmallCluster cluster = four_nodes();
  cluster.add_node(5);
  const auto is_held = [&] {
    cluster.plan();
    return !cluster.planner().summary().waiting.empty();
  };
  cluster.silence(4);
  cluster.silence(5);
  EXPECT_TRUE(is_held());
  cluster.planner().force();
  EXPECT_FALSE(is_held());

  cluster.silence(3);
  EXPECT_TRUE(is_held()) << "one more node is silent";
  cluster.change_node(3, [](Node& node) { node.silent_since_ms = 0; });
  EXPECT_FALSE(is_held());

  cluster.change_node(4, [](Node& node) { node.silent_since_ms = 0; });
  EXPECT_FALSE(is_held());
  EXPECT_FALSE(cluster.planner().summary().forced);
  cluster.silence(4);
  EXPECT_TRUE(is_held()) << "this is a new silence";
}

TEST(Repair, WithoutAMajority_NothingIsTried) {
  SmallCluster cluster = four_nodes();
  cluster.silence(2);
  cluster.silence(3);
  cluster.pass(10 * kMinuteMs);
  cluster.plan();
  cluster.planner().force();
  EXPECT_THAT(cluster.plan(), IsEmpty());
  EXPECT_THAT(cluster.planner().explain(range_id(0))->faults,
              ElementsAre("2 replicas are missing or dead", "most of its voters are unreachable"));
}

TEST(Repair, MissingReplica_IsAddedAndSurplusRemoved) {
  SmallCluster cluster = four_nodes();
  cluster.add_range(1, {2, 1});
  cluster.add_range(2, {3, 1, 2, 4});
  const std::vector<Action> actions = cluster.plan();
  ASSERT_EQ(actions.size(), 2);
  EXPECT_EQ(actions[0].kind, ActionKind::kAddReplica);
  EXPECT_EQ(actions[0].range, range_id(1));
  EXPECT_EQ(actions[1].kind, ActionKind::kRemoveReplica);
  EXPECT_NE(actions[1].from, NodeId(3)) << "the leader goes last";
}

TEST(Repair, Surplus_TheDeadOneGoesFirst) {
  SmallCluster cluster = four_nodes();
  cluster.add_range(0, {1, 2, 3, 4});
  cluster.silence(2);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("remove_replica 2>0 surplus_replica"));
}

/// As after a split during a move. One of the three voters is dead.
SmallCluster with_a_learner_too_many() {
  SmallCluster cluster = four_nodes();
  for (uint64_t node = 5; node <= 6; ++node) cluster.add_node(node);
  cluster.change_range(range_id(0), [](Range& range, Load&) {
    range.members.push_back({NodeId(4), Role::kLearner});
  });
  cluster.silence(2);
  cluster.pass(6 * kMinuteMs);
  return cluster;
}

TEST(Repair, Surplus_LearnerVotesBeforeTheDeadVoterGoes) {
  EXPECT_THAT(briefly(with_a_learner_too_many().settle()),
              ElementsAre("change_role 0>4 role", "remove_replica 2>0 surplus_replica"));
}

TEST(Repair, Surplus_TheLearnerThatIsWellGetsTheVote) {
  for (const bool lags : {false, true}) {
    SmallCluster cluster = with_a_learner_too_many();
    cluster.change_node(4, [&](Node& node) { node.leaving = !lags; });
    cluster.change_range(range_id(0), [&](Range& range, Load& load) {
      range.members.push_back({NodeId(5), Role::kLearner});
      if (lags) load.lagging = {NodeId(4)};
    });
    EXPECT_THAT(briefly(cluster.plan()), ElementsAre("change_role 0>5 role"));
  }
}

TEST(Repair, Surplus_DeadVoterStaysUntilItHasASuccessor) {
  SmallCluster cluster = with_a_learner_too_many();
  cluster.silence(4);
  EXPECT_THAT(briefly(cluster.settle()),
              ElementsAre("remove_replica 4>0 surplus_replica", HasSubstr("dead_node")));
}

TEST(Repair, Surplus_WorkingVoterStaysAlthoughItsNodeLeaves) {
  SmallCluster cluster = four_nodes();
  Rule rule = default_rule();
  rule.voters = 2;
  cluster.planner().set_rules({rule});
  cluster.change_range(range_id(0),
                       [](Range& range, Load&) { range.members[2].role = Role::kLearner; });
  cluster.change_node(2, [](Node& node) { node.leaving = true; });
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("remove_replica 3>0 surplus_replica"));
}

TEST(Repair, Surplus_SilentVoterGoesBeforeAWorkingOneThatLeaves) {
  SmallCluster cluster = four_nodes();
  cluster.add_range(0, {1, 2, 3, 4});
  cluster.change_node(2, [](Node& node) { node.leaving = true; });
  cluster.silence(4);
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("remove_replica 4>0 surplus_replica"));
}

TEST(Repair, UnsuitableNodes_GetNoReplica) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node, "disk=ssd");
  cluster.add_node(4, "disk=hdd");
  cluster.add_node(5, "disk=ssd");
  cluster.change_node(5, [](Node& node) { node.disk_low = true; });
  cluster.add_range(0, {1, 2, 3});
  cluster.planner().set_rules({only_on_ssd()});
  cluster.silence(3);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.change_node(5, [](Node& node) { node.disk_low = false; });
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("move_replica 3>5 dead_node"));
}

TEST(Repair, Learner_IsPromotedWhereAVoterIsMissing) {
  SmallCluster cluster = four_nodes();
  cluster.change_range(range_id(0),
                       [](Range& range, Load&) { range.members[2].role = Role::kLearner; });
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("change_role 0>3 role"));
}

TEST(Repair, NoNodeForAnotherReplica_LearnerIsStillPromoted) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  cluster.add_range(0, {1, 2, 3});
  cluster.change_range(range_id(0),
                       [](Range& range, Load&) { range.members[2].role = Role::kLearner; });
  Rule rule = default_rule();
  rule.learners = 1;
  cluster.planner().set_rules({rule});
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("change_role 0>3 role"));
}

TEST(Repair, TooFewZones_LeavingNodeIsStillReplacedInItsZone) {
  SmallCluster cluster;
  cluster.add_node(1, "zone=a");
  cluster.add_node(2, "zone=b");
  cluster.add_node(3, "zone=b");
  cluster.add_range(0, {1, 2});
  Rule rule = default_rule();
  rule.isolation = "zone";
  cluster.planner().set_rules({rule});
  cluster.change_node(2, [](Node& node) { node.leaving = true; });
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("move_replica 2>3 leaving_node"));
}

TEST(Repair, LargeDiskWithLittleFreeSpace_TakesAMissingReplica) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  cluster.add_range(0, {1, 2});
  cluster.add_range(1, {3, 1, 2}, 94'000);
  EXPECT_THAT(briefly(cluster.plan()), Contains("add_replica 0>3 missing_replica"));
}

TEST(Repair, LeavingNode_IsEmptied) {
  SmallCluster cluster = four_nodes();
  cluster.change_node(1, [](Node& node) { node.leaving = true; });
  const std::vector<Action> actions = cluster.settle();
  EXPECT_THAT(briefly(actions), Contains("move_replica 1>4 leaving_node"));
  EXPECT_EQ(cluster.replicas_on(1), 0);
}

TEST(Repair, AllVotersLeave_TheLearnerOfTheRuleIsPromoted) {
  SmallCluster cluster = four_nodes();
  Rule rule = default_rule();
  rule.learners = 1;
  cluster.planner().set_rules({rule});
  cluster.change_range(range_id(0), [](Range& range, Load&) {
    range.members.push_back({NodeId(4), Role::kLearner});
  });
  for (uint64_t id = 1; id <= 3; ++id) {
    cluster.change_node(id, [](Node& node) { node.leaving = true; });
  }
  EXPECT_THAT(briefly(cluster.plan()), Contains("change_role 0>4 role"));
}

TEST(Repair, NoNodeForALeavingOnesReplica_IsSaid) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  cluster.add_range(0, {1, 2, 3});
  cluster.change_node(1, [](Node& node) { node.leaving = true; });
  for (const Action& action : cluster.settle()) {
    EXPECT_EQ(action.kind, ActionKind::kTransferLeader) << action.to_string();
  }
  EXPECT_THAT(cluster.planner().summary().unmet,
              ElementsAre("rule default needs 3 nodes, there are 2"));
}

// Seed 37335 of multiraft_sim: the leaving nodes can go only once the one that stays votes.
TEST(Repair, NoNodeForALeavingOnesReplica_LearnerIsStillPromoted) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  cluster.add_range(0, {1, 2, 3});
  cluster.change_range(range_id(0),
                       [](Range& range, Load&) { range.members[2].role = Role::kLearner; });
  for (const uint64_t id : {1, 2}) cluster.change_node(id, [](Node& node) { node.leaving = true; });
  cluster.settle();
  EXPECT_EQ(cluster.ranges().at(range_id(0)).members[2].role, Role::kVoter);
}

/// A thousand ranges break a new rule. Only the last one has a replica on node 4.
SmallCluster in_a_long_migration(uint32_t learners = 0) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 4; ++node) cluster.add_node(node, "disk=hdd");
  cluster.add_node(5, "disk=ssd");
  for (uint64_t range = 0; range < 1000; ++range) cluster.add_range(range, {1, 2, 3}, 1);
  cluster.add_range(1000, {1, 2, 4}, 1);
  Rule rule = only_on_ssd();
  rule.learners = learners;
  cluster.planner().set_rules({rule});
  for (const Action& action : cluster.plan()) cluster.finish(action);
  return cluster;
}

TEST(Repair, DeadNode_ComesBeforeRules) {
  SmallCluster cluster = in_a_long_migration();
  cluster.silence(4);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(briefly(cluster.plan()), Contains("move_replica 4>5 dead_node"));
}

TEST(Repair, DeadNode_ComesBeforeTheReplicasThatANewRuleAdds) {
  SmallCluster cluster = in_a_long_migration(/*learners=*/1);
  cluster.silence(4);
  cluster.pass(6 * kMinuteMs);
  const std::vector<Action> actions = cluster.plan();
  ASSERT_FALSE(actions.empty());
  EXPECT_EQ(actions[0].range, range_id(1000));
  EXPECT_EQ(actions[0].role, Role::kVoter);
}

TEST(Repair, LeavingNode_ComesBeforeRules) {
  SmallCluster cluster = in_a_long_migration();
  cluster.change_node(4, [](Node& node) { node.leaving = true; });
  EXPECT_THAT(briefly(cluster.plan()), Contains("move_replica 4>5 leaving_node"));
}

TEST(Repair, DeadNode_ComesBeforeALeavingOne) {
  SmallCluster cluster = in_a_long_migration();
  cluster.change_node(3, [](Node& node) { node.leaving = true; });
  for (const Action& action : cluster.plan()) cluster.finish(action);
  cluster.silence(4);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(briefly(cluster.plan()), Contains("move_replica 4>5 dead_node"));
}

TEST(Repair, ReplicaThatIsRenewed_DoesNotHoldUpTheReplacementOfADeadVoter) {
  SmallCluster cluster = four_nodes();
  cluster.change_range(range_id(0),
                       [](Range& range, Load&) { range.members[1].phase = Phase::kRenewing; });
  cluster.pass(20 * kMinuteMs);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.silence(3);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.pass(5 * kMinuteMs);
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("move_replica 3>4 dead_node"));
  EXPECT_THAT(cluster.plan(), IsEmpty());
}

}  // namespace
}  // namespace multiraft::placement
