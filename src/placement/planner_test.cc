#include "placement/planner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "placement/testing/planner_fixtures.h"

namespace multiraft::placement {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

TEST(Rules, ConstraintBroken_MovesTheReplica) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node, "disk=ssd");
  cluster.add_node(4, "disk=hdd");
  cluster.add_range(0, {1, 2, 4});
  EXPECT_THAT(cluster.plan(), IsEmpty());
  Rule rule;
  rule.id = "fast";
  rule.constraints = {Constraint::parse("disk=ssd").value()};
  cluster.planner().set_rules({rule});
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("move_replica 4>3 constraint"));
  EXPECT_EQ(cluster.planner().explain(range_id(0))->rule, "fast");
}

TEST(Rules, Isolation_IsNeverBrokenForARepair) {
  SmallCluster cluster;
  cluster.add_node(1, "zone=a");
  cluster.add_node(2, "zone=b");
  cluster.add_node(3, "zone=c");
  cluster.add_node(4, "zone=b");
  cluster.add_range(0, {1, 2, 3});
  Rule rule = default_rule();
  rule.isolation = "zone";
  cluster.planner().set_rules({rule});
  cluster.silence(3);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  EXPECT_THAT(
      cluster.planner().explain(range_id(0))->faults,
      ElementsAre("1 replica is missing or dead", "no other node would improve its placement",
                  "rule default needs 3 places that differ in \"zone\", there are 2"));
  rule.isolation = "";
  cluster.planner().set_rules({rule});
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("move_replica 3>4 dead_node"));
}

TEST(Rules, Replicas_AreSpreadOverNewZones) {
  SmallCluster cluster;
  cluster.add_node(1, "zone=a");
  cluster.add_node(2, "zone=a");
  cluster.add_node(3, "zone=b");
  cluster.add_range(0, {1, 2, 3});
  EXPECT_THAT(cluster.settle(), IsEmpty()) << "two zones cannot hold three replicas apart";
  cluster.add_node(4, "zone=c");
  const std::vector<Action> actions = cluster.settle();
  ASSERT_EQ(actions.size(), 1);
  EXPECT_EQ(actions[0].reason, Reason::kSpread);
  EXPECT_EQ(actions[0].to, NodeId(4));
  EXPECT_NE(actions[0].from, NodeId(3));
}

TEST(Rules, RangeUnderTwoRules_IsDivided) {
  SmallCluster cluster = four_nodes();
  Rule rule;
  rule.id = "users";
  rule.priority = 1;
  rule.start = "u/";
  rule.end = "u0";
  rule.voters = 1;
  cluster.planner().set_rules({rule});
  const std::vector<Action> actions = cluster.settle();
  EXPECT_THAT(briefly(actions), Contains("divide 0>0 rule_border").Times(2));
  size_t users = 0;
  for (const auto& [id, range] : cluster.ranges()) {
    if (range.start != "u/") continue;
    ++users;
    EXPECT_EQ(range.end, "u0");
    EXPECT_EQ(range.members.size(), 1);
  }
  EXPECT_EQ(users, 1);
}

TEST(Leaders, DrainingNode_GivesThemUpAndGetsNothing) {
  SmallCluster cluster = four_nodes();
  cluster.change_node(1, [](Node& node) { node.draining = true; });
  const std::vector<Action> actions = cluster.settle();
  ASSERT_EQ(actions.size(), 1);
  EXPECT_EQ(actions[0].reason, Reason::kDrainingNode);
  EXPECT_THAT(cluster.planner().explain(NodeId(1))->reasons,
              ElementsAre("takes no replicas: it is drained", "takes no leaderships: it is drained",
                          "gives up its leaderships: it is drained"));
}

TEST(Leaders, SlowNode_GivesThemUpAfterAMinute) {
  SmallCluster cluster = four_nodes();
  cluster.change_node(1, [](Node& node) { node.sync_us_p99 = 50'000; });
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.pass(kMinuteMs);
  const std::vector<Action> actions = cluster.plan();
  ASSERT_EQ(actions.size(), 1);
  EXPECT_EQ(actions[0].reason, Reason::kSlowNode);
}

TEST(Leaders, SlowNode_IsNoticedAlthoughItsWritesPause) {
  SmallCluster cluster = four_nodes();
  std::vector<Action> actions;
  for (int second = 0; second <= 60 && actions.empty(); ++second) {
    cluster.change_node(1, [&](Node& node) { node.sync_us_p99 = second % 5 == 0 ? 50'000 : 0; });
    actions = cluster.plan();
  }
  EXPECT_THAT(briefly(actions), ElementsAre(HasSubstr("slow_node")));

  cluster.change_node(1, [](Node& node) { node.sync_us_p99 = 0; });
  cluster.pass(kMinuteMs);
  cluster.plan();
  EXPECT_THAT(cluster.planner().explain(NodeId(1))->reasons, Not(Contains(HasSubstr("slow"))))
      << "it is only idle now";
}

TEST(Leaders, RareSlowWrites_OfAnIdleNode_ChangeNothing) {
  SmallCluster cluster = four_nodes();
  for (int second = 0; second <= 120; ++second) {
    cluster.change_node(1, [&](Node& node) { node.sync_us_p99 = second % 30 == 0 ? 50'000 : 0; });
    ASSERT_THAT(cluster.plan(), IsEmpty());
  }
}

TEST(Leaders, SlowestNode_KeepsItsTurnWhileItsWritesPause) {
  SmallCluster cluster = four_nodes();
  cluster.add_node(5);
  cluster.add_range(1, {2, 3, 4});
  cluster.change_node(2, [](Node& node) { node.sync_us_p99 = 50'000; });
  for (int second = 0; second <= 70; ++second) {
    cluster.change_node(1, [&](Node& node) { node.sync_us_p99 = second % 5 == 0 ? 90'000 : 0; });
    for (const Action& action : cluster.plan()) EXPECT_EQ(action.from, NodeId(1));
  }
}

TEST(Leaders, StalledNodes_AreRelievedOneAtATime) {
  SmallCluster cluster = four_nodes();
  cluster.add_range(1, {2, 3, 4});
  for (const uint64_t node : {1, 2}) {
    cluster.change_node(node, [](Node& stalled) { stalled.stalled = true; });
  }
  EXPECT_EQ(cluster.plan().size(), 1);
}

TEST(Leaders, Rule_SaysWhereTheyShouldBe) {
  SmallCluster cluster;
  cluster.add_node(1, "zone=a");
  cluster.add_node(2, "zone=b");
  cluster.add_node(3, "zone=c");
  for (uint64_t range = 0; range < 6; ++range) cluster.add_range(range, {1, 2, 3});
  Rule rule = default_rule();
  rule.leaders = {Constraint::parse("zone=b").value()};
  cluster.planner().set_rules({rule});
  cluster.settle();
  EXPECT_EQ(cluster.leaders_on(2), 6);
}

TEST(Leaders, LaggingMember_DoesNotGetThem) {
  SmallCluster cluster = four_nodes();
  cluster.change_range(range_id(0), [](Range&, Load& load) { load.lagging = {NodeId(2)}; });
  cluster.change_node(1, [](Node& node) { node.draining = true; });
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("transfer_leader 1>3 draining_node"));
}

TEST(Leaders, Load_IsSpread) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  for (uint64_t range = 0; range < 30; ++range) {
    cluster.add_range(range, {1, 2, 3}, 64, range < 3 ? 1000 : 10);
  }
  cluster.settle();
  for (uint64_t node = 1; node <= 3; ++node)
    EXPECT_NEAR(cluster.planner().explain(NodeId(node))->load, 1100, 110);
}

TEST(Balance, NewNode_GetsItsShare) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  for (uint64_t range = 0; range < 100; ++range) cluster.add_range(range, {1, 2, 3}, 100);
  EXPECT_THAT(cluster.settle(),
              Contains(::testing::Field(&Action::kind, ActionKind::kTransferLeader)));
  cluster.add_node(4);
  const std::vector<Action> actions = cluster.settle();
  EXPECT_NEAR(static_cast<double>(cluster.replicas_on(4)), 75, 6);
  size_t moves = 0;
  for (const Action& action : actions) moves += action.kind == ActionKind::kMoveReplica ? 1 : 0;
  EXPECT_EQ(moves, cluster.replicas_on(4));
}

TEST(Balance, NewNode_GetsItsShareOfFewOrSmallRanges) {
  for (const uint64_t size_mib : {0, 1, 20, 100}) {
    SmallCluster cluster = four_nodes();
    for (uint64_t range = 0; range < 21; ++range) cluster.add_range(range, {1, 2, 3}, size_mib);
    cluster.settle();
    EXPECT_GE(cluster.replicas_on(4), 14) << size_mib;
    EXPECT_LE(cluster.replicas_on(4), 16) << size_mib;
  }
}

/// Thirty replicas of 100 MiB have just moved from node 3 to node 4.
SmallCluster with_new_replicas_on_node_four() {
  SmallCluster cluster = four_nodes();
  for (uint64_t range = 0; range < 30; ++range) cluster.add_range(range, {1, 2, 3}, 100);
  cluster.plan();
  for (uint64_t range = 0; range < 30; ++range) {
    cluster.change_range(range_id(range),
                         [](Range& changed, Load&) { changed.members[2].node = NodeId(4); });
  }
  return cluster;
}

TEST(Balance, ReplicaThatCame_Stays) {
  SmallCluster cluster = with_new_replicas_on_node_four();
  cluster.settle();
  EXPECT_EQ(cluster.replicas_on(4), 30);
  EXPECT_GT(cluster.replicas_on(3), 10);
  EXPECT_EQ(cluster.planner().explain(range_id(0))->reasons.size(), 2);
  cluster.pass(60 * kMinuteMs);
  cluster.settle();
  EXPECT_LT(cluster.replicas_on(4), 30);
}

TEST(FullDisk, GivesUpReplicas_AlsoThoseThatCameRecently) {
  SmallCluster cluster = with_new_replicas_on_node_four();
  cluster.change_node(4, [](Node& node) { node.disk_total_bytes = 3'200 * kMiB; });
  cluster.settle();
  EXPECT_EQ(cluster.replicas_on(4), 30) << "6 % are free";
  cluster.change_node(4, [](Node& node) { node.disk_total_bytes = 3'100 * kMiB; });
  EXPECT_THAT(briefly(cluster.settle()), Contains(HasSubstr("full_disk")).Times(1));
  EXPECT_EQ(cluster.replicas_on(4), 29);
  EXPECT_TRUE(cluster.planner().explain(NodeId(4))->is_full);
  EXPECT_FALSE(cluster.planner().explain(NodeId(3))->is_full);
}

TEST(FullDisk, PrefersAnOldReplicaToALargerNewOne) {
  SmallCluster cluster = four_nodes();
  cluster.add_range(1, {1, 2, 4}, 32);
  cluster.plan();
  cluster.change_range(range_id(0), [](Range& range, Load&) { range.members[2].node = NodeId(4); });
  cluster.change_node(4, [](Node& node) { node.disk_total_bytes = 98 * kMiB; });
  EXPECT_THAT(cluster.plan_texts(), Contains("move_replica range " + range_text(1) +
                                             " from node 4 to node 3: full_disk"));
}

TEST(Balance, EmptyNodeInAnOccupiedZone_GetsNothingFromOthers) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) {
    cluster.add_node(node, "zone=" + std::to_string(node));
  }
  for (uint64_t range = 0; range < 60; ++range) cluster.add_range(range, {1, 2, 3}, 100);
  cluster.add_node(4, "zone=1");
  cluster.settle();
  EXPECT_NEAR(static_cast<double>(cluster.replicas_on(4)), 30, 5);
  EXPECT_EQ(cluster.replicas_on(2), 60);
  EXPECT_EQ(cluster.replicas_on(3), 60);
}

TEST(Balance, SmallDisk_GetsLess) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  for (uint64_t range = 0; range < 100; ++range) cluster.add_range(range, {1, 2, 3}, 100);
  cluster.settle();
  cluster.add_node(4, "", 10'000);
  cluster.settle();
  EXPECT_GE(cluster.replicas_on(4), 2);
  EXPECT_LE(cluster.replicas_on(4), 25);
}

TEST(Balance, SmallRangeAmongEmptyOnes_IsNotPassedAround) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 4; ++node) cluster.add_node(node);
  cluster.add_range(0, {1, 2, 3}, 10);
  for (uint64_t range = 1; range < 9; ++range) cluster.add_range(range, {1 + range % 2, 3, 4}, 0);
  EXPECT_LE(std::ranges::count(cluster.settle(), ActionKind::kMoveReplica, &Action::kind), 1);
  cluster.pass(120 * kMinuteMs);
  EXPECT_THAT(cluster.settle(), IsEmpty());
}

TEST(Limits, NodeReceivesTwoReplicasAtATime) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 4; ++node) cluster.add_node(node);
  for (uint64_t range = 0; range < 100; ++range) {
    cluster.add_range(range, {1 + range % 3, 1 + (range + 1) % 3, 1 + (range + 2) % 3}, 100);
  }
  EXPECT_EQ(cluster.plan().size(), 2);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  EXPECT_EQ(cluster.planner().explain(NodeId(4))->incoming, 2);
}

TEST(Limits, SmallReplicas_AreNotCounted) {
  SmallCluster cluster = four_nodes();
  for (uint64_t range = 0; range < 200; ++range) cluster.add_range(range, {1, 2, 3}, 1);
  cluster.change_node(3, [](Node& node) { node.leaving = true; });
  for (int second = 0; second < 60; ++second) {
    for (const Action& action : cluster.plan()) cluster.finish(action);
  }
  EXPECT_EQ(cluster.replicas_on(4), 120);
}

TEST(Limits, RepairThatWaitsForBytes_IsExplained) {
  SmallCluster cluster = four_nodes({.incoming_bytes_per_s = kMiB});
  cluster.add_range(1, {1, 2, 3});
  cluster.change_node(3, [](Node& node) { node.leaving = true; });
  for (const Action& action : cluster.plan()) cluster.finish(action);
  EXPECT_THAT(cluster.planner().explain(NodeId(4)).value().reasons,
              Contains(HasSubstr("waits 64 s: it receives at most 1 MiB per second")));
  EXPECT_THAT(cluster.planner().explain(NodeId(3)).value().reasons,
              Contains(HasSubstr("1 of its 1 replicas cannot move now")));
}

TEST(Limits, LeadersNodeSendsFourReplicasAtATime) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 10; ++node) cluster.add_node(node);
  for (uint64_t range = 0; range < 20; ++range) cluster.add_range(range, {1, 2});
  EXPECT_THAT(briefly(cluster.plan()), Contains(HasSubstr("add_replica")).Times(4));
}

TEST(Limits, EightLeadershipsMoveAtATime) {
  SmallCluster cluster = four_nodes();
  for (uint64_t range = 0; range < 20; ++range) cluster.add_range(range, {1, 2, 3}, 1);
  cluster.change_node(1, [](Node& node) { node.draining = true; });
  EXPECT_THAT(briefly(cluster.plan()), Contains(HasSubstr("draining_node")).Times(8));
}

TEST(LateFacts, ActionCounts_UntilItIsRefusedOrForgotten) {
  SmallCluster cluster = four_nodes();
  cluster.silence(3);
  cluster.pass(6 * kMinuteMs);
  EXPECT_EQ(cluster.plan().size(), 1);
  // The registry has not changed yet, and the leader still reports its old state.
  cluster.change_range(range_id(0), [](Range&, Load&) {});
  EXPECT_THAT(cluster.plan(), IsEmpty());
  EXPECT_EQ(cluster.planner().explain(NodeId(4))->incoming, 1);
  cluster.planner().refused(range_id(0));
  EXPECT_EQ(cluster.plan().size(), 1);
  cluster.pass(11'000);
  EXPECT_EQ(cluster.plan().size(), 1);
}

TEST(StuckMove, IsGivenUpAndAnotherNodeTried) {
  SmallCluster cluster = four_nodes();
  cluster.add_node(5);
  cluster.silence(3);
  cluster.pass(6 * kMinuteMs);
  const std::vector<Action> first = cluster.plan();
  ASSERT_EQ(first.size(), 1);
  cluster.change_range(range_id(0), [&](Range& range, Load&) {
    range.members[2].phase = Phase::kLeaving;
    range.members.push_back({first[0].to, Role::kVoter, Phase::kComing});
  });
  cluster.pass(9 * kMinuteMs);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.pass(kMinuteMs);
  const std::vector<Action> cancel = cluster.plan();
  ASSERT_EQ(cancel.size(), 1);
  EXPECT_EQ(cancel[0].kind, ActionKind::kCancelMove);
  EXPECT_EQ(cancel[0].to, first[0].to);
  EXPECT_EQ(cancel[0].reason, Reason::kNoProgress);
  cluster.finish(cancel[0]);
  const std::vector<Action> second = cluster.plan();
  ASSERT_EQ(second.size(), 1);
  EXPECT_EQ(second[0].from, NodeId(3));
  EXPECT_NE(second[0].to, first[0].to);
}

TEST(ExplicitGroups, TakePartOnlyWhenAsked) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 4; ++node) cluster.add_node(node);
  cluster.add_range(GroupId(7), {1, 2, 3});
  cluster.silence(3);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.planner().set_options({.explicit_groups = true});
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("move_replica 3>4 dead_node"));
}

TEST(ExplicitGroups, BelowTheirTarget_GetVotersWhenNodesJoin_AndKeepTheirLearners) {
  for (const bool repairs : {false, true}) {
    SmallCluster cluster({.explicit_groups = repairs});
    for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
    cluster.add_range(GroupId(7), {1, 2, 3});
    cluster.change_range(GroupId(7),
                         [](Range& group, Load&) { group.members[2].role = Role::kLearner; });
    EXPECT_THAT(cluster.plan(), IsEmpty());
    cluster.change_range(GroupId(7), [](Range& group, Load&) { group.target_voters = 3; });
    EXPECT_THAT(cluster.plan(), IsEmpty());
    cluster.add_node(4);
    cluster.add_node(5);
    const std::vector<Action> actions = cluster.settle();
    ASSERT_EQ(actions.size(), 1u);
    EXPECT_EQ(actions[0].kind, ActionKind::kAddReplica);
    EXPECT_EQ(actions[0].role, Role::kVoter);
  }
}

TEST(ExplicitGroups, RefillTowardsANodeThatDies_GoesToAnotherNode) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 4; ++node) cluster.add_node(node);
  cluster.add_range(GroupId(7), {1, 2, 3});
  cluster.change_range(GroupId(7), [](Range& group, Load&) {
    group.target_voters = 3;
    group.members[2].phase = Phase::kComing;
  });
  cluster.silence(3);
  cluster.pass(6 * kMinuteMs);
  const std::vector<Action> actions = cluster.settle();
  ASSERT_EQ(actions.size(), 2u);
  EXPECT_EQ(actions[0].kind, ActionKind::kCancelMove);
  EXPECT_EQ(actions[1].to, NodeId(4));
}

TEST(ExplicitGroups, AreNeitherSpreadNorBalanced_AndTakeNoSpace) {
  SmallCluster cluster({.explicit_groups = true});
  for (uint64_t node = 1; node <= 4; ++node)
    cluster.add_node(node, node == 4 ? "zone=b" : "zone=a");
  for (uint64_t group = 1; group <= 300; ++group) {
    cluster.planner().put_range({GroupId(group), "", "", {{NodeId(1)}, {NodeId(2)}, {NodeId(3)}}});
  }
  EXPECT_THAT(cluster.plan(), IsEmpty());
  EXPECT_EQ(cluster.planner().summary().unfit_ranges, 0);
  EXPECT_EQ(cluster.planner().explain(NodeId(1))->data_bytes, 0);
}

TEST(ExplicitGroups, ChangeTowardsADeadNode_IsCancelledOnlyIfItIsARepair) {
  SmallCluster cluster({.explicit_groups = true});
  for (uint64_t node = 1; node <= 7; ++node) cluster.add_node(node);
  cluster.add_range(GroupId(7), {1, 2, 3, 4});
  cluster.change_range(GroupId(7), [](Range& group, Load&) {
    group.members[2].phase = Phase::kLeaving;
    group.members[3].phase = Phase::kComing;
  });
  cluster.silence(4);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  cluster.silence(3);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(briefly(cluster.settle()),
              ElementsAre("cancel_move 3>4 dead_node", "move_replica 3>5 dead_node"));
}

/// The reasons of node 4, except that these small clusters have too little data to balance.
std::vector<std::string> refusals_of_node_4(SmallCluster& cluster) {
  std::vector<std::string> reasons = cluster.planner().explain(NodeId(4))->reasons;
  std::erase(reasons, "gets no replicas for balance: no node is fuller by more than 192 MiB");
  return reasons;
}

TEST(FlappingNode, GetsNothingForLongerEachTime) {
  SmallCluster cluster = four_nodes();
  const auto minutes_without_replicas = [&] {
    cluster.silence(4);
    cluster.plan();
    cluster.change_node(4, [](Node& node) { node.silent_since_ms = 0; });
    int minutes = 0;
    for (; minutes < 100; ++minutes) {
      cluster.plan();
      const std::vector<std::string> reasons = refusals_of_node_4(cluster);
      if (reasons.empty()) break;
      EXPECT_THAT(reasons, Contains(HasSubstr("it was unreachable recently")));
      cluster.pass(kMinuteMs - 1000);
    }
    return minutes;
  };
  EXPECT_EQ(minutes_without_replicas(), 1);
  EXPECT_EQ(minutes_without_replicas(), 2);
  EXPECT_EQ(minutes_without_replicas(), 4);
}

TEST(FlappingNode, AfterItsReplicasWereReplaced_GetsNoneForHalfAnHour) {
  SmallCluster cluster = four_nodes();
  cluster.silence(4);
  cluster.pass(6 * kMinuteMs);
  cluster.plan();
  cluster.change_node(4, [](Node& node) { node.silent_since_ms = 0; });
  cluster.plan();
  cluster.pass(2 * kMinuteMs);
  cluster.plan();
  EXPECT_THAT(refusals_of_node_4(cluster),
              ElementsAre("takes no replicas: it was unreachable recently"));
  cluster.pass(28 * kMinuteMs);
  cluster.plan();
  EXPECT_THAT(refusals_of_node_4(cluster), IsEmpty());
}

/// Reports this use of its processors for more than a minute, during which nothing is planned.
void use_processors(SmallCluster& cluster, uint64_t id, uint32_t percent) {
  cluster.change_node(id, [&](Node& node) { node.cpu_percent = percent; });
  cluster.planner().set_options({.paused = true});
  cluster.plan();
  cluster.pass(kMinuteMs);
  cluster.planner().set_options({});
}

TEST(SaturatedNode, GetsNoLeadersForBalance) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  for (uint64_t range = 0; range < 12; ++range) cluster.add_range(range, {1, 2, 3});
  use_processors(cluster, 2, 95);
  cluster.settle();
  EXPECT_EQ(cluster.leaders_on(2), 0);
  EXPECT_EQ(cluster.leaders_on(3), 6);
  EXPECT_EQ(cluster.planner().explain(NodeId(2))->cpu_percent, 95);
  EXPECT_THAT(cluster.planner().explain(NodeId(2))->reasons, Contains(HasSubstr("saturated")));
  use_processors(cluster, 2, 80);
  cluster.pass(5 * kMinuteMs);
  cluster.settle();
  EXPECT_EQ(cluster.leaders_on(2), 4);
}

TEST(SaturatedNode, LeadsOnlyIfTheLeaderMustGo) {
  SmallCluster cluster;
  for (uint64_t node = 1; node <= 3; ++node) cluster.add_node(node);
  for (uint64_t range = 0; range < 12; ++range) cluster.add_range(range, {1, 2, 3});
  use_processors(cluster, 2, 95);
  use_processors(cluster, 3, 95);
  EXPECT_THAT(cluster.settle(), IsEmpty());
  cluster.change_node(1, [](Node& node) { node.draining = true; });
  cluster.settle();
  EXPECT_EQ(cluster.leaders_on(1), 0);
}

TEST(SaturatedNode, GetsNoBusyRange) {
  SmallCluster cluster;
  cluster.add_node(1);
  cluster.add_node(2);
  Rule single = default_rule();
  single.voters = 1;
  cluster.planner().set_rules({single});
  for (uint64_t range = 0; range < 2; ++range) cluster.add_range(range, {1}, 1, 1000);
  use_processors(cluster, 2, 95);
  cluster.pass(5 * kMinuteMs);
  EXPECT_THAT(cluster.plan(), IsEmpty());
  use_processors(cluster, 2, 10);
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("move_replica 1>2 hot_node"));
}

TEST(NewPlanner, WaitsForFactsOfNodes) {
  SmallCluster cluster = four_nodes();
  cluster.add_node(5, "", 0);
  cluster.add_range(1, {2, 1});
  EXPECT_THAT(cluster.plan(), IsEmpty());
  EXPECT_EQ(cluster.planner().summary().waiting, "nodes that have not reported their disks yet: 1");
  cluster.pass(20'000);
  EXPECT_EQ(cluster.plan().size(), 1);
}

}  // namespace
}  // namespace multiraft::placement
