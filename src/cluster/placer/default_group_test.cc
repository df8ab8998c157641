#include "cluster/placer/default_group.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <set>
#include <string>

#include "registry/testing/commands.h"

namespace multiraft::cluster {
namespace {

using ::testing::ElementsAre;

/// Node n is in the zone of the n-th letter, and "-" stands for a node without labels.
class ZonedNodes {
 public:
  explicit ZonedNodes(std::string_view zones) {
    apply(registry::testing::bootstrap());
    for (const char zone : zones) add(zone);
  }
  void add(char zone) {
    apply(registry::testing::join(++nodes_));
    const std::string labels = zone == '-' ? "" : std::string("zone=") + zone;
    apply(registry::SetNodeLabels{NodeId(nodes_), registry::testing::uuid_of(nodes_), labels});
    apply.settle_all();
  }
  /// Returns false if nothing had to change.
  bool step() {
    const auto presence_of = [this](NodeId node) -> std::optional<placement::Presence> {
      if (silent.contains(node.value)) return std::nullopt;
      return dead.contains(node.value) ? placement::Presence::kDead : placement::Presence::kLive;
    };
    const auto change = roles_.next_change(apply.view(), presence_of, 1);
    const bool changes = change && apply(*change).changed;
    apply.settle_all();
    return changes;
  }
  std::vector<uint64_t> voters() {
    step();
    return apply.voters(1);
  }

  registry::testing::Applied apply;
  std::set<uint64_t> dead;
  std::set<uint64_t> silent;

 private:
  DefaultGroupRoles roles_;
  uint64_t nodes_ = 0;
};

TEST(DefaultGroup, EveryNodeVotes_UnlessFewerVotersWouldSurviveAZone) {
  for (const char* zones : {"----", "aaaa", "aaab", "abcabc", "abcabca", "ab"}) {
    EXPECT_FALSE(ZonedNodes(zones).step()) << zones;
  }
  EXPECT_THAT(ZonedNodes("abca").voters(), ElementsAre(1, 2, 3));
  EXPECT_THAT(ZonedNodes("aaaabbcc").voters(), ElementsAre(1, 2, 3, 5, 6, 7, 8));
}

TEST(DefaultGroup, SecondNode_StaysALearner) {
  EXPECT_THAT(ZonedNodes("ab").voters(), ElementsAre(1));
}

TEST(DefaultGroup, Learner_VotesAgainWhenTheOtherZonesGrow) {
  ZonedNodes nodes("abca");
  nodes.step();
  nodes.add('b');
  EXPECT_THAT(nodes.voters(), ElementsAre(1, 2, 3, 4, 5));
}

TEST(DefaultGroup, Learner_ReplacesADeadVoterButNotASilentOne) {
  ZonedNodes nodes("abca");
  nodes.step();
  nodes.silent = {1};
  EXPECT_FALSE(nodes.step());
  nodes.dead = std::exchange(nodes.silent, {});
  EXPECT_THAT(nodes.voters(), ElementsAre(2, 3, 4));
  nodes.dead = {};
  EXPECT_FALSE(nodes.step());
}

TEST(DefaultGroup, DeadVoter_LosesItsVoteUntilItReturns_IfThreeRemain) {
  ZonedNodes nodes("----");
  nodes.dead = {3, 4};
  EXPECT_FALSE(nodes.step());
  nodes.dead = {3};
  EXPECT_THAT(nodes.voters(), ElementsAre(1, 2, 4));
  nodes.dead = {};
  EXPECT_THAT(nodes.voters(), ElementsAre(1, 2, 3, 4));
}

TEST(DefaultGroup, MembersThatAnOperatorHasNamed_Stay) {
  ZonedNodes nodes("abca");
  nodes.apply(registry::ChangeMembers{GroupId(1), true, true, places_of(nodes.apply.group(1))});
  EXPECT_FALSE(nodes.step());
}

RC_GTEST_PROP(DefaultGroup, OneChange_IsEnough, ()) {
  const size_t count = *rc::gen::inRange<size_t>(1, 10);
  ZonedNodes nodes(*rc::gen::container<std::string>(count, rc::gen::element('a', 'b', 'c', '-')));
  for (int round = 0; round < 3; ++round) {
    nodes.step();
    RC_ASSERT(!nodes.step());
    nodes.dead = {*rc::gen::inRange<uint64_t>(0, count + 1), *rc::gen::inRange<uint64_t>(0, 20)};
  }
}

}  // namespace
}  // namespace multiraft::cluster
