#include "placement/choice.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <string>

namespace multiraft::placement {
namespace {

using ::testing::ElementsAre;

/// Node n is in the zone of the n-th letter, and "-" stands for a node without labels.
Topology in_zones(std::string_view zones, Rule rule = default_rule()) {
  Topology topology(std::move(rule));
  for (size_t i = 0; i < zones.size(); ++i) {
    if (zones[i] == '-') continue;
    topology.add(NodeId(i + 1), Labels::parse(std::string("zone=") + zones[i]).value());
  }
  return topology;
}

std::vector<Holder> on(const std::vector<uint64_t>& nodes, Role role = Role::kVoter) {
  std::vector<Holder> holders;
  holders.reserve(nodes.size());
  for (const uint64_t node : nodes) holders.push_back({NodeId(node), role});
  return holders;
}

std::vector<uint64_t> numbers(const std::vector<NodeId>& nodes) {
  std::vector<uint64_t> all;
  all.reserve(nodes.size());
  for (const NodeId node : nodes) all.push_back(node.value);
  return all;
}

TEST(Topology, WithoutLabels_TheOrderOfTheCandidatesDecides) {
  EXPECT_THAT(numbers(Topology().choose(on({1}), on({5, 2, 4}), 2)), ElementsAre(5, 2));
  EXPECT_THAT(numbers(Topology().choose({}, on({5}), 3)), ElementsAre(5));
}

TEST(Topology, FreeZone_WinsOverTheOrderAndOverAnUnknownZone) {
  EXPECT_THAT(numbers(in_zones("aba-c").choose(on({1, 2}), on({3, 4, 5}), 3)),
              ElementsAre(5, 4, 3));
}

TEST(Topology, Learner_DoesNotKeepAVoterOutOfItsZone) {
  std::vector<Holder> kept = on({1, 2});
  kept.push_back({NodeId(3), Role::kLearner});
  EXPECT_THAT(numbers(in_zones("abcac").choose(kept, on({4, 5}), 1)), ElementsAre(5));
}

TEST(Topology, DeadNode_IsTheLastResort) {
  std::vector<Holder> candidates = on({3, 4});
  candidates.front().presence = Presence::kDead;
  EXPECT_THAT(numbers(in_zones("abca").choose(on({1, 2}), candidates, 2)), ElementsAre(4, 3));
}

TEST(Topology, Constraints_ComeBeforeZones) {
  Rule rule = default_rule();
  rule.constraints = {Constraint::parse("zone!=c").value()};
  EXPECT_THAT(numbers(in_zones("abca", rule).choose(on({1, 2}), on({3, 4}), 1)), ElementsAre(4));
}

TEST(Topology, RuleThatDoesNotSpreadByZone_StillKeepsTheMajorityOutOfOne) {
  Rule rule = default_rule();
  rule.spread = {"rack"};
  const Topology topology = in_zones("abac", rule);
  EXPECT_THAT(numbers(topology.choose(on({1, 2}), on({3, 4}), 1)), ElementsAre(4));
  EXPECT_EQ(topology.fit_of(on({1, 2, 3})).describe(rule), "one zone has too many of the voters");
}

TEST(Topology, Survival_NeedsAMajorityOfLiveVotersOutsideEachZone) {
  const Topology topology = in_zones("abcab-");
  EXPECT_TRUE(topology.survives_any_zone(on({1, 2, 3, 4, 5})));
  EXPECT_TRUE(topology.survives_any_zone(on({1, 2, 6})));
  EXPECT_FALSE(topology.survives_any_zone(on({1, 2, 3, 4})));
  std::vector<Holder> voters = on({1, 2, 3, 4, 5});
  voters.back().presence = Presence::kDead;
  EXPECT_FALSE(topology.survives_any_zone(voters));
}

RC_GTEST_PROP(Topology, Choice_IsAsGoodAsAnySetOfItsSize, ()) {
  const size_t nodes = *rc::gen::inRange<size_t>(3, 8);
  const size_t count = *rc::gen::inRange<size_t>(3, nodes + 1);
  const Topology topology =
      in_zones(*rc::gen::container<std::string>(nodes, rc::gen::element('a', 'b', 'c', 'd', '-')));
  std::vector<uint64_t> all;
  for (uint64_t node = 1; node <= nodes; ++node) all.push_back(node);
  const std::vector<Holder> chosen = on(numbers(topology.choose({}, on(all), count)));
  RC_ASSERT(chosen.size() == count);
  for (uint32_t bits = 0; bits < (1U << nodes); ++bits) {
    std::vector<uint64_t> other = all;
    std::erase_if(other, [bits](uint64_t node) { return (bits >> (node - 1) & 1U) == 0; });
    if (other.size() != count) continue;
    RC_ASSERT(topology.fit_of(chosen) <= topology.fit_of(on(other)));
    RC_ASSERT(topology.survives_any_zone(chosen) || !topology.survives_any_zone(on(other)));
  }
}

}  // namespace
}  // namespace multiraft::placement
