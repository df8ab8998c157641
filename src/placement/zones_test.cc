// The planner keeps the majority of each range out of a single zone.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <map>
#include <string>

#include "placement/testing/planner_fixtures.h"

namespace multiraft::placement {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr GroupId kStore{7};

/// Node n is in the zone of the n-th letter.
SmallCluster zoned_cluster(std::string_view zones, const Options& options = {}) {
  SmallCluster cluster(options);
  for (size_t i = 0; i < zones.size(); ++i)
    cluster.add_node(i + 1, std::string("zone=") + zones[i]);
  return cluster;
}

/// The zones of the group's voters, sorted.
std::string voter_zones(const SmallCluster& cluster, GroupId id = range_id(0)) {
  std::string zones;
  for (const Member& member : cluster.ranges().at(id).members) {
    if (member.role == Role::kVoter) zones += cluster.nodes().at(member.node).labels.value("zone");
  }
  std::ranges::sort(zones);
  return zones;
}

void set_counts(SmallCluster& cluster, uint32_t voters, uint32_t learners) {
  Rule rule = default_rule();
  rule.voters = voters;
  rule.learners = learners;
  cluster.planner().set_rules({rule});
}

void make_learner(SmallCluster& cluster, size_t position) {
  cluster.change_range(range_id(0),
                       [&](Range& range, Load&) { range.members[position].role = Role::kLearner; });
}

void lose(SmallCluster& cluster, std::initializer_list<uint64_t> nodes) {
  for (const uint64_t node : nodes) cluster.silence(node);
  cluster.pass(6 * kMinuteMs);
  cluster.settle();
}

void bring_back(SmallCluster& cluster, std::initializer_list<uint64_t> nodes) {
  for (const uint64_t node : nodes) {
    cluster.change_node(node, [](Node& changed) { changed.silent_since_ms = 0; });
  }
}

Options repairing_groups() {
  Options options;
  options.explicit_groups = true;
  return options;
}

TEST(Zones, ZoneThatReturns_GetsItsVotersBackWithoutProbation) {
  SmallCluster cluster = zoned_cluster("abcabc", repairing_groups());
  cluster.add_range(0, {1, 2, 3});
  cluster.add_range(kStore, {4, 5, 6});
  lose(cluster, {3, 6});
  for (const GroupId id : {range_id(0), kStore}) {
    EXPECT_THAT(voter_zones(cluster, id), ::testing::AnyOf("aab", "abb"));
  }
  bring_back(cluster, {3, 6});
  for (const Action& action : cluster.plan()) cluster.finish(action);
  EXPECT_EQ(voter_zones(cluster), "abc");
  EXPECT_EQ(voter_zones(cluster, kStore), "abc");
}

TEST(Zones, FiveVoters_EndWithAtMostTwoInAZone) {
  SmallCluster cluster = zoned_cluster("aaaaabbc");
  set_counts(cluster, 5, 0);
  cluster.add_range(0, {1, 2, 3, 4, 5});
  cluster.settle();
  EXPECT_EQ(voter_zones(cluster), "aabbc");
}

TEST(Zones, NodeOnProbation_GetsNothingThatAnotherNodeOfItsZoneCanTake) {
  SmallCluster cluster = zoned_cluster("abcabc");
  lose(cluster, {3});
  bring_back(cluster, {3});
  cluster.add_range(0, {1, 2, 4});
  const std::vector<Action> actions = cluster.plan();
  ASSERT_EQ(actions.size(), 1);
  EXPECT_EQ(actions[0].to, NodeId(6));
}

TEST(Zones, NodeOnProbation_GetsNothingForAMereImprovement) {
  SmallCluster cluster = zoned_cluster("aabbcd");
  set_counts(cluster, 5, 0);
  lose(cluster, {6});
  bring_back(cluster, {6});
  cluster.add_range(0, {1, 2, 3, 4, 5});
  EXPECT_THAT(cluster.settle(), IsEmpty());
}

TEST(Zones, DeadVoter_IsReplacedInItsOwnZoneEvenByANodeOnProbation) {
  SmallCluster cluster = zoned_cluster("abcabc");
  lose(cluster, {6});
  bring_back(cluster, {6});
  cluster.plan();
  cluster.add_range(0, {1, 2, 3});
  cluster.silence(3);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("move_replica 3>6 dead_node"));
}

TEST(Zones, ExplicitGroup_MovesOnlyWhenAskedAndOnlyToSurviveAZone) {
  SmallCluster unasked = zoned_cluster("abca");
  unasked.add_range(kStore, {1, 2, 4});
  EXPECT_THAT(unasked.settle(), IsEmpty());

  SmallCluster two_zones = zoned_cluster("aaab", repairing_groups());
  two_zones.add_range(kStore, {1, 2, 3});
  EXPECT_THAT(two_zones.settle(), IsEmpty());

  SmallCluster safe = zoned_cluster("aabbcd", repairing_groups());
  safe.add_range(kStore, {1, 2, 3, 4, 5});
  EXPECT_THAT(safe.settle(), IsEmpty());
}

TEST(Zones, MoveOfAnExplicitGroup_IsCancelledIfItsNewNodeDies) {
  SmallCluster cluster = zoned_cluster("abca", repairing_groups());
  cluster.add_range(kStore, {1, 2, 4});
  cluster.change_range(kStore, [](Range& range, Load&) {
    range.members.back().phase = Phase::kLeaving;
    range.members.push_back({NodeId(3), Role::kVoter, Phase::kComing});
  });
  cluster.silence(3);
  cluster.pass(6 * kMinuteMs);
  EXPECT_THAT(briefly(cluster.plan()), ElementsAre("cancel_move 4>3 dead_node"));
}

TEST(Zones, LearnerAloneInAZone_TakesOverAVote) {
  SmallCluster cluster = zoned_cluster("abac");
  // The second learner has no node, which must not hold up the voters.
  for (const uint32_t learners : {1U, 2U}) {
    set_counts(cluster, 3, learners);
    cluster.add_range(0, {1, 2, 3, 4});
    make_learner(cluster, 3);
    EXPECT_THAT(briefly(cluster.settle()), ElementsAre("change_role 3>4 spread"));
    EXPECT_EQ(voter_zones(cluster), "abc");
  }
}

TEST(Zones, SurplusVoter_IsDemotedWhereTwoShareAZone) {
  SmallCluster cluster = zoned_cluster("abca");
  set_counts(cluster, 3, 1);
  cluster.add_range(0, {1, 2, 3, 4});
  EXPECT_THAT(briefly(cluster.settle()), ElementsAre("change_role 0>4 role"));
}

TEST(Zones, MajorityInAZone_ComesBeforeOtherRules) {
  Options options;
  options.moves_max = 1;
  SmallCluster cluster = zoned_cluster("abca", options);
  cluster.add_range(0, {1, 2});
  cluster.add_range(1, {1, 2, 4});
  const std::vector<Action> actions = cluster.plan();
  ASSERT_EQ(actions.size(), 1);
  EXPECT_EQ(actions[0].range, range_id(1));
}

RC_GTEST_PROP(Zones, AnyLayout_EndsWithVotersThatSurviveAZoneIfTheNodesAllowIt, ()) {
  const size_t nodes = *rc::gen::inRange<size_t>(3, 9);
  const auto zones = *rc::gen::container<std::string>(nodes, rc::gen::element('a', 'b', 'c', 'd'));
  const uint32_t voters = *rc::gen::element(3U, 5U);
  SmallCluster cluster = zoned_cluster(zones);
  set_counts(cluster, voters, *rc::gen::inRange(0U, 3U));
  cluster.add_range(0, {1});
  cluster.change_range(range_id(0), [&](Range& range, Load&) {
    for (uint64_t node = 2; node <= nodes; ++node) {
      const int place = *rc::gen::inRange(0, 3);
      if (place == 0) continue;
      range.members.push_back({NodeId(node), place == 1 ? Role::kVoter : Role::kLearner});
    }
  });
  RC_ASSERT(cluster.settle().size() <= 3 * nodes);

  const auto tolerated = static_cast<ptrdiff_t>(voters / 2);
  ptrdiff_t room = 0;
  for (const char zone : {'a', 'b', 'c', 'd'}) {
    room += std::min(std::ranges::count(zones, zone), tolerated);
  }
  if (room < static_cast<ptrdiff_t>(voters)) return;
  const std::string reached = voter_zones(cluster);
  RC_ASSERT(reached.size() == voters);
  for (const char zone : reached) RC_ASSERT(std::ranges::count(reached, zone) <= tolerated);
}

}  // namespace
}  // namespace multiraft::placement
