#include "placement/fit.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

namespace multiraft::placement {
namespace {

Labels labels(std::string_view text) { return Labels::parse(text).value(); }

Rule spread_rule(std::string isolation = "") {
  Rule rule;
  rule.id = "r";
  rule.spread = {"zone", "rack"};
  rule.isolation = std::move(isolation);
  return rule;
}

std::vector<Resident> residents(std::initializer_list<const char*> texts) {
  std::vector<Resident> all;
  for (const char* text : texts) all.push_back({labels(text)});
  return all;
}

TEST(Fit, ReplicasApart_ArePerfect) {
  const Fit found = fit(spread_rule("zone"), residents({"zone=a", "zone=b", "zone=c"}));
  EXPECT_TRUE(found.is_perfect());
  EXPECT_EQ(found.describe(spread_rule()), "");
}

TEST(Fit, NodesWithoutLabels_HaveNothingToSpread) {
  EXPECT_TRUE(fit(spread_rule(), residents({"", "", ""})).is_perfect());
  // If the rule isolates zones, nodes without a zone cannot be known to be apart.
  const Fit isolated = fit(spread_rule("zone"), residents({"", "", "zone=a"}));
  EXPECT_EQ(isolated.not_isolated, 1);
  EXPECT_FALSE(isolated.is_met());
}

TEST(Fit, SameRackInAnotherZone_IsAnotherRack) {
  const Fit found = fit(spread_rule(), residents({"zone=a,rack=1", "zone=b,rack=1", "zone=b"}));
  EXPECT_EQ(found.sharing[0], 1);
  EXPECT_EQ(found.sharing[1], 0);
  EXPECT_TRUE(found.is_met());
}

TEST(Fit, LargerFaults_DecideBeforeSmallerOnes) {
  Rule rule = spread_rule("zone");
  rule.constraints = {Constraint::parse("disk=ssd").value()};
  const Resident a{labels("zone=a,rack=1,disk=ssd")};
  const Resident b{labels("zone=b,rack=1,disk=ssd")};
  const Resident c{labels("zone=c,rack=1,disk=ssd")};
  Resident dead = c;
  dead.presence = Presence::kDead;
  Resident departing = c;
  departing.presence = Presence::kDeparting;
  Resident learner = c;
  learner.role = Role::kLearner;
  const Resident hdd{labels("zone=c,rack=1,disk=hdd")};
  const Resident near{labels("zone=b,rack=2,disk=ssd")};
  const Resident nearer{labels("zone=b,rack=1,disk=ssd")};
  const std::vector<Resident> thirds = {c, near, nearer, hdd, learner, departing, dead};
  for (size_t i = 1; i < thirds.size(); ++i) {
    EXPECT_LT(fit(rule, {a, b, thirds[i - 1]}), fit(rule, {a, b, thirds[i]})) << i;
  }
  EXPECT_EQ(fit(rule, {a, b, dead}).describe(rule), "1 replica is missing or dead");
  EXPECT_EQ(fit(rule, {a, b, hdd}).describe(rule), "1 replica is where disk=ssd does not hold");
  EXPECT_EQ(fit(rule, {a, b, nearer}).describe(rule),
            "1 pair shares a zone, which the rule forbids, 1 pair shares a rack");
}

TEST(Fit, DeadReplica_IsMissingOrTooMany) {
  Resident dead;
  dead.presence = Presence::kDead;
  EXPECT_EQ(fit(spread_rule(), {{}, {}, dead}).missing, 1);
  const Fit surplus = fit(spread_rule(), {{}, {}, {}, dead});
  EXPECT_EQ(surplus.missing, 0);
  EXPECT_EQ(surplus.wrong_roles, 1);
}

TEST(WhyUnmet, NamesWhatIsMissing) {
  Rule rule = spread_rule("zone");
  const Labels a = labels("zone=a,disk=ssd");
  const Labels b = labels("zone=b,disk=ssd");
  const Labels c = labels("zone=c,disk=hdd");
  EXPECT_EQ(why_unmet(rule, {&a, &b, &c}), "");
  EXPECT_EQ(why_unmet(rule, {&a, &b}), "needs 3 nodes, there are 2");
  EXPECT_EQ(why_unmet(rule, {&a, &b, &b}), "needs 3 places that differ in \"zone\", there are 2");
  rule.constraints = {Constraint::parse("disk=ssd").value()};
  EXPECT_EQ(why_unmet(rule, {&a, &b, &c}), "needs 3 nodes with disk=ssd, there are 2");
  rule.voters = 2;
  rule.leaders = {Constraint::parse("zone=c").value()};
  EXPECT_EQ(why_unmet(rule, {&a, &b, &c}), "");
  EXPECT_EQ(why_no_preferred_leader(rule, {&a, &b, &c}),
            "prefers leaders with zone=c, but no node that it allows has that");
}

/// Generates the labels of small clusters at random.
std::vector<Labels> any_nodes() {
  const auto places = *rc::gen::container<std::vector<std::pair<int, int>>>(
      rc::gen::pair(rc::gen::inRange(0, 4), rc::gen::inRange(0, 2)));
  std::vector<Labels> nodes;
  for (const auto& [zone, disk] : places) {
    const std::string text = zone == 0 ? "" : "zone=" + std::to_string(zone) + ",";
    nodes.push_back(labels(text + (disk == 0 ? "disk=hdd" : "disk=ssd")));
  }
  return nodes;
}

RC_GTEST_PROP(WhyUnmet, IsEmpty_ExactlyWhereSomeNodesMeetTheRule, ()) {
  std::vector<Labels> nodes = any_nodes();
  nodes.resize(std::min<size_t>(nodes.size(), 7));
  Rule rule = spread_rule(*rc::gen::arbitrary<bool>() ? "zone" : "");
  if (*rc::gen::arbitrary<bool>()) rule.constraints = {Constraint::parse("disk=ssd").value()};
  std::vector<const Labels*> pointers;
  for (const Labels& node : nodes) pointers.push_back(&node);

  bool can_be_met = false;
  for (uint32_t chosen = 0; chosen < (1u << nodes.size()); ++chosen) {
    std::vector<Resident> set;
    for (size_t i = 0; i < nodes.size(); ++i) {
      if (chosen >> i & 1) set.push_back({nodes[i]});
    }
    can_be_met |= fit(rule, set).is_met();
  }
  RC_ASSERT(why_unmet(rule, pointers).empty() == can_be_met);
}

}  // namespace
}  // namespace multiraft::placement
