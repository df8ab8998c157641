#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "placement/testing/small_cluster.h"

namespace multiraft::placement {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr uint64_t kMinuteMs = 60'000;

/// Range `number` begins at this key.
std::string border(uint64_t number) { return number == 0 ? "" : std::to_string(100 + number); }

class Merge : public ::testing::Test {
 protected:
  /// Neighbours of 1 MiB on these nodes. The planner has known them for a second.
  void start(uint64_t nodes, const std::vector<std::vector<uint64_t>>& ranges,
             const Options& options = {.merge = true}) {
    cluster_ = SmallCluster(options);
    for (uint64_t node = 1; node <= nodes; ++node) cluster_.add_node(node);
    for (uint64_t i = 0; i < ranges.size(); ++i) {
      cluster_.add_range(i, {ranges[i][0], ranges[i][1], ranges[i][2]}, 1);
      change(i, [&](Range& range, Load&) {
        range.start = border(i);
        range.end = i + 1 == ranges.size() ? "" : border(i + 1);
      });
    }
    EXPECT_THAT(merges(), IsEmpty());
  }
  /// Two ranges that may be merged after an hour. Node 1 lacks the right one.
  void start_pair(const Options& options = {.merge = true}) {
    start(4, {{1, 2, 3}, {2, 3, 4}}, options);
  }
  void change(uint64_t number, const std::function<void(Range&, Load&)>& how) {
    cluster_.change_range(range_id(number), how);
  }
  /// The merges of the next round, which begins after this many minutes.
  std::vector<Action> merges(uint64_t minutes = 0) {
    cluster_.pass(minutes * kMinuteMs);
    std::vector<Action> actions = cluster_.plan();
    std::erase_if(actions, [](const Action& action) { return action.kind != ActionKind::kMerge; });
    return actions;
  }
  void expect_hindered(const std::string& why, uint64_t minutes = 60) {
    EXPECT_THAT(merges(minutes), IsEmpty()) << why;
    EXPECT_THAT(cluster_.planner().explain(range_id(0))->reasons, Contains(HasSubstr(why)));
  }

  SmallCluster cluster_;
};

TEST_F(Merge, SmallNeighbours_AfterAnHour) {
  start_pair();
  expect_hindered("boundaries", 59);
  const std::vector<Action> actions = merges(1);
  ASSERT_THAT(actions, SizeIs(1));
  EXPECT_EQ(actions[0].to_string(), "merge range " + to_string(range_id(0)) + " with range " +
                                        to_string(range_id(1)) + ": small_ranges");
  cluster_.finish(actions[0]);
  expect_hindered("there is none", 0);
}

TEST_F(Merge, OffOrPaused_DoesNotHappen) {
  start_pair({});
  expect_hindered("merges are off");
  start_pair({.essentials_only = true, .merge = true});
  expect_hindered("merges are off");
  start_pair({.paused = true, .merge = true});
  expect_hindered("paused");
}

TEST_F(Merge, Size_IsKnownAndAtMostAQuarterOfTheLimit) {
  start_pair();
  change(1, [](Range&, Load& load) { load.is_measured = false; });
  expect_hindered("not known");
  change(1, [](Range&, Load& load) { load = {load.leader, 31 * kMiB + 1, 0, 0, {}}; });
  expect_hindered("a quarter");
  change(1, [](Range&, Load& load) { load.size_bytes = 31 * kMiB; });
  EXPECT_THAT(merges(), SizeIs(1));
}

TEST_F(Merge, Pins_FitIntoOneRange) {
  start_pair();
  change(0, [](Range&, Load& load) { load.pin_percent = 60; });
  change(1, [](Range&, Load& load) { load.pin_percent = 41; });
  expect_hindered("snapshots and feeds");
  change(1, [](Range&, Load& load) { load.pin_percent = 40; });
  EXPECT_THAT(merges(), SizeIs(1));
}

TEST_F(Merge, EmptyRangeWithManySavedValues_IsNotTinyAndFillsItsNodes) {
  start_pair({.merge_tiny = true});
  change(1, [](Range& range, Load& load) {
    range.has_automatic_start = true;
    load.retained_bytes = 100 * kMiB;
  });
  expect_hindered("saved values");
  EXPECT_EQ(cluster_.planner().explain(NodeId(4))->data_bytes, 101 * kMiB);
  change(1, [](Range&, Load& load) { load.retained_bytes = 32 * kMiB; });
  EXPECT_THAT(merges(2), SizeIs(1));
}

TEST_F(Merge, Load_IsLowTogetherAndHasBeenForTenMinutes) {
  start_pair();
  change(0, [](Range&, Load& load) { load.ops_per_s = 3'000; });
  change(1, [](Range&, Load& load) { load.ops_per_s = 3'000; });
  expect_hindered("load is too high");
  change(1, [](Range&, Load& load) { load.ops_per_s = 6'000; });
  expect_hindered("load is too high");
  change(1, [](Range&, Load& load) { load.ops_per_s = 0; });
  expect_hindered("load is too high", 9);
  EXPECT_THAT(merges(1), SizeIs(1));
}

TEST_F(Merge, StickyBorder_Stays) {
  start_pair();
  change(0, [](Range& range, Load&) { range.sticky = true; });  // This border is not affected.
  change(1, [](Range& range, Load&) { range.sticky = true; });
  expect_hindered("was requested");
  change(1, [](Range& range, Load&) { range.sticky = false; });
  EXPECT_THAT(merges(), SizeIs(1));
}

TEST_F(Merge, BorderOfARule_Stays) {
  start_pair();
  Rule upper = default_rule();
  upper.id = "upper";
  upper.start = border(1);
  cluster_.planner().set_rules({upper});
  expect_hindered("different rules");
}

TEST_F(Merge, Members_AreHealthyVoters) {
  start_pair();
  change(1, [](Range&, Load& load) { load.lagging = {NodeId(3)}; });
  expect_hindered("lagging");

  start_pair();
  cluster_.pass(60 * kMinuteMs);
  cluster_.silence(4);
  expect_hindered("is unreachable, stalled", 0);

  start_pair();
  Rule rule = default_rule();
  rule.voters = 2;
  rule.learners = 1;
  cluster_.planner().set_rules({rule});
  change(0, [](Range& range, Load&) { range.members[2].role = Role::kLearner; });
  change(1, [](Range& range, Load&) { range.members[2].role = Role::kLearner; });
  expect_hindered("learner");

  start_pair();
  change(1, [](Range& range, Load&) { range.members[2].phase = Phase::kChanging; });
  expect_hindered("one of them is in progress");
}

TEST_F(Merge, FewerNodesThanTheRuleWants_DoesNotHinderIt) {
  start(3, {{1, 2, 3}, {2, 3, 1}});
  Rule rule = default_rule();
  rule.voters = 5;
  cluster_.planner().set_rules({rule});
  EXPECT_THAT(merges(60), SizeIs(1)) << cluster_.planner().explain(range_id(0))->reasons.back();
}

TEST_F(Merge, NodeOfTheLeftRangeWithoutSpace_HindersIt) {
  start_pair();
  cluster_.change_node(1, [](Node& node) { node.disk_total_bytes = 8 * kMiB; });
  cluster_.planner().set_options({.moves_max = 0, .merge = true});
  expect_hindered("cannot take the data");
}

TEST_F(Merge, MovesOfTheRightRange_CountAgainstTheLimits) {
  start(6, {{1, 2, 3}, {4, 5, 6}}, {.moves_max = 2, .merge = true});
  expect_hindered("other replica moves");
  cluster_.planner().set_options({.moves_max = 3, .merge = true});
  EXPECT_THAT(merges(), SizeIs(1));
  EXPECT_EQ(cluster_.planner().summary().moves, 3);
  EXPECT_EQ(cluster_.planner().explain(NodeId(1))->incoming, 1);
  EXPECT_EQ(cluster_.planner().explain(NodeId(4))->outgoing, 1);
}

TEST_F(Merge, AtATime_OnePerNodeAndEightPerCluster) {
  start(3, {{1, 2, 3}, {2, 3, 1}, {3, 1, 2}, {1, 2, 3}, {2, 3, 1}, {3, 1, 2}});
  EXPECT_THAT(merges(60), SizeIs(1));
  EXPECT_THAT(merges(), IsEmpty());

  std::vector<std::vector<uint64_t>> ranges;
  for (uint64_t node = 1; node <= 60; node += 3) {
    ranges.push_back({node, node + 1, node + 2});
    ranges.push_back({node + 1, node + 2, node});
  }
  start(60, ranges);
  EXPECT_THAT(merges(60), SizeIs(8));
  EXPECT_THAT(merges(), IsEmpty());
}

TEST_F(Merge, NodesOfAMerge_RestBeforeTheNextOne) {
  start(3, {{1, 2, 3}, {2, 3, 1}, {3, 1, 2}, {1, 2, 3}, {2, 3, 1}, {3, 1, 2}});
  const std::vector<Action> first = merges(60);
  ASSERT_THAT(first, SizeIs(1));
  cluster_.finish(first[0]);
  EXPECT_THAT(merges(), IsEmpty());
  cluster_.pass(3'000);
  EXPECT_THAT(merges(), SizeIs(1));
}

TEST_F(Merge, RangesThatMerge_GetNoOtherAction) {
  start_pair();
  cluster_.add_node(5);
  cluster_.add_node(6);
  change(0, [](Range& range, Load&) { range.merging = true; });
  change(1, [](Range& range, Load&) { range.merging = true; });
  cluster_.silence(1);
  cluster_.pass(60 * kMinuteMs);
  EXPECT_THAT(cluster_.plan_texts(), IsEmpty());
  EXPECT_THAT(cluster_.planner().explain(range_id(1))->reasons, Contains("it is being merged"));
  change(0, [](Range& range, Load&) { range.merging = false; });
  EXPECT_THAT(cluster_.plan_texts(), ElementsAre(HasSubstr("dead_node")));
}

TEST_F(Merge, MoveToANodeThatDies_IsCancelled) {
  start(5, {{1, 2, 3}, {3, 4, 5}});
  change(0, [](Range& range, Load&) { range.merging = true; });
  change(1, [](Range& range, Load&) {
    range.merging = true;
    range.members[1].phase = range.members[2].phase = Phase::kLeaving;
    range.members.push_back({NodeId(1), Role::kVoter, Phase::kComing});
    range.members.push_back({NodeId(2), Role::kVoter, Phase::kComing});
  });
  cluster_.silence(2);
  EXPECT_THAT(cluster_.plan_texts(), IsEmpty());
  cluster_.pass(5 * kMinuteMs);
  EXPECT_THAT(cluster_.plan_texts(), ElementsAre("cancel_move range " + to_string(range_id(1)) +
                                                 " from node 5 to node 2: dead_node"));
}

TEST_F(Merge, Refused_IsUndoneAndTriedAgainLater) {
  start_pair();
  EXPECT_THAT(merges(60), SizeIs(1));
  cluster_.planner().refused(range_id(0));
  EXPECT_EQ(cluster_.planner().summary().moves, 0);
  expect_hindered("did not succeed", 9);
  EXPECT_THAT(merges(1), SizeIs(1));
}

TEST_F(Merge, ManySmallRanges_BecomeOne) {
  std::vector<std::vector<uint64_t>> ranges;
  for (uint64_t i = 0; i < 30; ++i) ranges.push_back({1 + i % 7, 1 + (i + 2) % 7, 1 + (i + 3) % 7});
  start(7, ranges, {.merge = true, .merge_after_ms = 1'000});
  cluster_.settle();
  ASSERT_THAT(cluster_.ranges(), SizeIs(1));
  EXPECT_EQ(cluster_.loads().at(range_id(0)).size_bytes, 30 * kMiB);
  EXPECT_EQ(cluster_.planner().summary().moves, 0);
}

/// The default settings of a node.
class TinyMerge : public Merge {
 protected:
  void start_automatic(uint64_t nodes, const std::vector<std::vector<uint64_t>>& ranges,
                       const Options& options = {.merge_tiny = true}) {
    start(nodes, ranges, options);
    for (uint64_t i = 1; i < ranges.size(); ++i) set_automatic(i, true);
  }
  void set_automatic(uint64_t number, bool is_automatic) {
    change(number, [&](Range& range, Load&) { range.has_automatic_start = is_automatic; });
  }
  void set_size(uint64_t number, uint64_t bytes) {
    change(number, [&](Range&, Load& load) { load.size_bytes = bytes; });
  }
};

TEST_F(TinyMerge, Range_IsMergedAfterItHasBeenTinyForAMinute) {
  start_automatic(4, {{1, 2, 3}, {2, 3, 4}});
  set_size(1, 8 * kMiB + 1);
  expect_hindered("a sixteenth", 120);
  set_size(1, 8 * kMiB);
  expect_hindered("not been tiny for long enough", 0);
  set_size(0, 24 * kMiB + 1);
  expect_hindered("a quarter", 1);
  set_size(0, 24 * kMiB);
  EXPECT_THAT(merges(), SizeIs(1));
}

TEST_F(TinyMerge, BoundaryOfAnOperator_StaysUntilItIsReleased) {
  start_pair({.merge_tiny = true});
  expect_hindered("range release", 24 * 60);
  set_automatic(1, true);
  EXPECT_THAT(merges(), SizeIs(1));
}

TEST_F(TinyMerge, TimeThatTheOperatorHasSet_Applies) {
  start_automatic(3, {{1, 2, 3}, {2, 3, 1}}, {.merge_tiny = true, .tiny_after_ms = 60 * kMinuteMs});
  expect_hindered("long enough", 59);
  EXPECT_THAT(merges(1), SizeIs(1));
}

TEST_F(TinyMerge, SplitForLoad_StaysThroughPausesOfThatLoad) {
  for (const Load& busy : {Load{{}, 0, 50'000, 0, {}}, Load{{}, 0, 10, 16 * kMiB, {}}}) {
    start_automatic(3, {{1, 2, 3}, {2, 3, 1}}, {.split_ops_per_s = 100'000, .merge_tiny = true});
    for (int burst = 0; burst < 3; ++burst) {
      for (const Load& now : {busy, Load{}}) {
        change(1, [&](Range&, Load& load) {
          load.ops_per_s = now.ops_per_s;
          load.bytes_per_s = now.bytes_per_s;
        });
      }
      expect_hindered("load is too high", 9);
    }
    EXPECT_THAT(merges(1), SizeIs(1));
  }
}

TEST_F(TinyMerge, NodeThatIsDown_DelaysIt) {
  start_automatic(3, {{1, 2, 3}, {2, 3, 1}});
  cluster_.silence(3);
  expect_hindered("unreachable", 2);
}

TEST_F(TinyMerge, RangesThatAQueueHasLeft_AreGoneWithinMinutes) {
  std::vector<std::vector<uint64_t>> ranges;
  for (uint64_t i = 0; i < 30; ++i) ranges.push_back({1 + i % 7, 1 + (i + 2) % 7, 1 + (i + 3) % 7});
  start_automatic(7, ranges);
  for (uint64_t i = 0; i < 30; ++i) set_size(i, 0);
  set_automatic(20, false);
  for (int second = 0; second < 180; ++second) {
    for (const Action& action : cluster_.plan()) cluster_.finish(action);
  }
  ASSERT_THAT(cluster_.ranges(), SizeIs(2));
  EXPECT_EQ(cluster_.ranges().at(range_id(0)).end, border(20));
}

TEST_F(TinyMerge, NodesOfAMerge_RestBeforeTheNextOne) {
  start_automatic(3, {{1, 2, 3}, {2, 3, 1}, {3, 1, 2}, {1, 2, 3}, {2, 3, 1}, {3, 1, 2}});
  const std::vector<Action> first = merges(2);
  ASSERT_THAT(first, SizeIs(1));
  cluster_.finish(first[0]);
  EXPECT_THAT(merges(), IsEmpty());
  cluster_.pass(3'000);
  EXPECT_THAT(merges(), SizeIs(1));
}

TEST_F(TinyMerge, MergeThatKeepsFailing_WaitsLonger_AndRenewsTheLeftRange) {
  start_automatic(4, {{1, 2, 3}, {2, 3, 1}});
  for (int failure = 0; failure < 2; ++failure) {
    ASSERT_THAT(merges(1), SizeIs(1));
    cluster_.planner().refused(range_id(0));
  }
  expect_hindered("did not succeed", 1);
  cluster_.pass(kMinuteMs);
  std::vector<uint64_t> left_nodes;
  for (int second = 0; second < 60 && cluster_.ranges().size() > 1; ++second) {
    for (const Action& action : cluster_.plan()) {
      if (action.kind == ActionKind::kMoveReplica) left_nodes.push_back(action.from.value);
      cluster_.finish(action);
    }
  }
  EXPECT_THAT(left_nodes, ElementsAre(1, 2, 3));
  EXPECT_THAT(cluster_.ranges(), SizeIs(1));
}

}  // namespace
}  // namespace multiraft::placement
