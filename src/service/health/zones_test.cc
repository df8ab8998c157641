#include "service/health/zones.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "registry/testing/commands.h"
#include "service/health/health_monitor.h"
#include "service/health/stop_check.h"

namespace multiraft::service {
namespace {

using namespace registry::testing;
using nodes::CopyState;
using nodes::GroupUsage;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

/// The nodes 1 to 3 are the voters of the registry, and all nodes vote in group 1, which is unused.
/// The first voter of each group reports on it.
class ZonesTest : public ::testing::Test {
 protected:
  /// One letter per node gives its zone; "-" is a node without one.
  void start(std::string_view zones, VersionRange versions = kSupportedVersions) {
    for (uint64_t id = 1; id <= zones.size(); ++id) {
      id == 1 ? apply_(bootstrap(1, 1, versions)) : apply_(join(id, 1, 1, {}, versions));
      NodeInfo& node = nodes_.emplace_back();
      node.id = NodeId(id);
      node.age_ms = 0;
      if (zones[id - 1] != '-') node.labels = std::string("zone=") + zones[id - 1];
      usage_[id] = GroupUsage::kUnused;
    }
    apply_.settle_all();
    apply_(apply_.registry_voters({1, 2, 3}));
    apply_.settle_all();
  }
  void add_group(uint64_t group, const std::vector<uint64_t>& nodes) {
    apply_(create(group, nodes));
    apply_.settle_all();
  }
  void add_range(const std::vector<uint64_t>& nodes, const placement::Rule& rule) {
    registry::EnableRanges enable;
    for (const uint64_t node : nodes) enable.nodes.emplace_back(node);
    apply_(enable);
    apply_(registry::PutRule{rule});
    apply_.settle_all();
    ASSERT_EQ(apply_.view().rules().size(), 1u);
  }
  /// Changes what the leader of the group reports.
  std::vector<nodes::Copy>& copies(uint64_t group) {
    return copies_.try_emplace(group, listed_copies(group)).first->second;
  }
  std::vector<nodes::Copy> listed_copies(uint64_t group) const {
    std::vector<nodes::Copy> members;
    for (const registry::MemberRecord& member : apply_.group(group).members) {
      members.push_back({member.replica.node(), member.voter});
    }
    return members;
  }

  HealthFacts facts() {
    std::map<uint64_t, nodes::ReplicationReport> led;
    for (const registry::GroupRecord* group : apply_.view().groups()) {
      const uint64_t id = group->id.value;
      nodes::ReplicationReport& report = led[apply_.voters(id).front()];
      report.led.push_back({group->id, static_cast<uint32_t>(report.lineups.size())});
      report.lineups.push_back({copies_.contains(id) ? copies_[id] : listed_copies(id)});
    }
    for (const NodeInfo& node : nodes_) {
      nodes::SelfReport report;
      report.replication_revision = 2;
      report.initial_group = usage_[node.id.value];
      reports_.put(node.id,
                   {report, 0, std::make_shared<nodes::ReplicationReport>(led[node.id.value])});
    }
    return {NodeId(3), {}, apply_.registry.share(), reports_, nodes_};
  }
  Health assess() { return monitor_.assess(facts()); }
  uint64_t tolerance() { return assess().zone_failure_tolerance; }
  std::vector<std::string> problems() {
    std::vector<std::string> texts;
    for (const Problem& problem : assess().problems) texts.push_back(problem.text());
    return texts;
  }
  StopVerdict stop(const StopRequest& request) {
    const HealthFacts known = facts();
    cluster::ReplicationView replication = known.replication();
    return assess_stop(replication, Zones(*known.view, nodes_), request);
  }
  std::vector<std::string> objections(const std::string& zone) {
    return stop({NodeId(), false, zone}).reasons;
  }

  Applied apply_;
  std::vector<NodeInfo> nodes_;
  std::map<uint64_t, GroupUsage> usage_;
  std::map<uint64_t, std::vector<nodes::Copy>> copies_;
  nodes::ReportTable reports_;
  HealthMonitor monitor_;
};

TEST_F(ZonesTest, SpreadGroups_TolerateAnyZone) {
  start("abcabc");
  add_group(7, {4, 5, 6});
  EXPECT_THAT(problems(), IsEmpty());
  EXPECT_EQ(tolerance(), 1u);
  EXPECT_THAT(assess().zones.at(1).nodes, ElementsAre(NodeId(2), NodeId(5)));
  for (const char* zone : {"a", "b", "c"}) EXPECT_THAT(objections(zone), IsEmpty());
}

TEST_F(ZonesTest, FiveZones_TolerateTwoOnlyIfEveryGroupDoes) {
  start("abcde");
  EXPECT_EQ(tolerance(), 1u);
  apply_(apply_.registry_voters({1, 2, 3, 4, 5}));
  apply_.settle_all();
  EXPECT_EQ(tolerance(), 2u);
}

TEST_F(ZonesTest, NoLabelsOrTwoZones_AreHealthy_WithoutTolerance) {
  start("---");
  EXPECT_THAT(problems(), IsEmpty());
  EXPECT_EQ(tolerance(), 0u);
  nodes_[0].labels = nodes_[2].labels = "zone=a";
  nodes_[1].labels = "zone=b";
  EXPECT_THAT(problems(), IsEmpty());
  EXPECT_EQ(tolerance(), 0u);
  EXPECT_THAT(objections("a"), ElementsAre(HasSubstr("need zone a: the registry")));
  EXPECT_THAT(objections("b"), IsEmpty());
}

TEST_F(ZonesTest, ChosenMembersInOneZone_GetTheCommandThatSpreadsThem) {
  start("abcabc");
  add_group(7, {1, 4, 5});
  add_group(8, {3, 6, 1, 2});
  EXPECT_EQ(assess().status(), "degraded");
  EXPECT_EQ(tolerance(), 0u);
  EXPECT_THAT(problems(),
              ElementsAre(AllOf(HasSubstr("zone a: group 7"), EndsWith("-g 7 member set 3,4,5")),
                          AllOf(HasSubstr("zone c: group 8"), EndsWith("-g 8 member set 1,2,3"))));
  EXPECT_EQ(assess().zones.at(0).critical_groups, 1u);
  EXPECT_EQ(assess().zones.at(1).critical_groups, 0u);
  EXPECT_THAT(objections("a"), ElementsAre(HasSubstr("need zone a: group 7")));
  EXPECT_THAT(objections("b"), IsEmpty());
}

TEST_F(ZonesTest, CommandForFiveVoters_KeepsTheirNumberAndTheLearners) {
  start("abcabca");
  add_group(7, {1, 4, 7, 2, 3});
  registry::ChangeMembers change;
  change.group = GroupId(7);
  change.members = {{NodeId(6), registry::Place::kLearner}, {NodeId(5), registry::Place::kLearner}};
  apply_(change);
  apply_.settle_all();
  EXPECT_THAT(problems(), ElementsAre(EndsWith("member set 1,2,3,4,5,6:learner")));
}

TEST_F(ZonesTest, RegistryInOneZone_IsRepairedByTheCluster_IfAThirdZoneCanTakeIt) {
  start("abac");
  EXPECT_THAT(problems(), ElementsAre(AllOf(HasSubstr("zone a: the registry"),
                                            HasSubstr("The cluster is moving"))));
  apply_(registry::DrainNode{NodeId(4)});
  EXPECT_EQ(assess().problems.at(0).command, "multiraftctl node undrain 4");
  nodes_[3].dead = true;
  EXPECT_THAT(problems(), Contains(HasSubstr("Zone c has no node")));
}

TEST_F(ZonesTest, LaggingVoter_LeavesOnlyItsOwnZoneFreeToFail) {
  start("abc");
  copies(0)[2].state = CopyState::kBehind;
  EXPECT_EQ(tolerance(), 0u);
  EXPECT_THAT(problems(), ElementsAre(HasSubstr("node 3 is catching up")));
  EXPECT_THAT(objections("a"), ElementsAre(HasSubstr("node 3 is catching up")));
  EXPECT_THAT(objections("c"), IsEmpty());
}

TEST_F(ZonesTest, ChangeInProgress_CountsBothHalves_AndNeedsNoCommand) {
  start("abca");
  add_group(7, {1, 2, 3});
  copies(7)[0].outgoing_voter = copies(7)[1].outgoing_voter = true;
  copies(7).push_back({NodeId(4), false, true});
  EXPECT_EQ(tolerance(), 0u);
  EXPECT_THAT(problems(), ElementsAre(HasSubstr("zone a: group 7. The cluster is moving")));
  EXPECT_THAT(objections("a"), ElementsAre(HasSubstr("membership change")));
}

TEST_F(ZonesTest, UnknownZone_NeverCountsAsSafe) {
  start("abc-");
  add_group(7, {1, 2, 4});
  EXPECT_EQ(assess().status(), "ok");
  EXPECT_EQ(tolerance(), 0u);
  EXPECT_THAT(problems(), ElementsAre(HasSubstr("nodes without a zone")));
  EXPECT_THAT(objections("a"), ElementsAre(HasSubstr("node 4 has no known zone")));
  EXPECT_THAT(objections("c"), IsEmpty());
}

TEST_F(ZonesTest, LabelsThatWereNeverHeard_ComeFromTheRegistry) {
  start("a-c");
  nodes_[1].age_ms.reset();
  apply_(registry::SetNodeLabels{NodeId(2), uuid_of(2), "zone=b"});
  EXPECT_EQ(tolerance(), 1u);
  nodes_[1].dead = true;
  EXPECT_TRUE(stop({NodeId(), false, "b"}).is_down);
}

TEST_F(ZonesTest, SmallGroup_IsANotice_AndStopsOnlyWithConsent) {
  start("abc");
  add_group(7, {1, 2});
  EXPECT_EQ(assess().status(), "ok");
  EXPECT_EQ(tolerance(), 0u);
  EXPECT_EQ(assess().problems.at(0).code.name(), "zone_confined");
  EXPECT_THAT(objections("a"), ElementsAre(HasSubstr("--allow-small-groups")));
  EXPECT_THAT(stop({NodeId(), true, "a"}).reasons, IsEmpty());
}

TEST_F(ZonesTest, UnmetRule_WhilePlacementIsPaused_AdviceIsToResumeIt) {
  start("abc");
  const auto command = [&] {
    HealthFacts known = facts();
    known.placement_problems = {"a range has 4 voters instead of 3"};
    return monitor_.assess(known).problems.at(0).command;
  };
  EXPECT_EQ(command(), "multiraftctl placement status");
  apply_(registry::PausePlacement{});
  EXPECT_EQ(command(), "multiraftctl placement resume");
}

TEST_F(ZonesTest, RangesThatWaitForMoves_AdviceIsToAddNodesOnlyIfARuleLacksThem) {
  start("abca");
  const auto advice = [&](std::string summary) {
    HealthFacts known = facts();
    known.placement_problems = {std::move(summary)};
    const std::vector<Problem> problems = monitor_.assess(known).problems;
    const auto is_unmet = [](const Problem& each) { return each.code.name() == "rules_unmet"; };
    return std::ranges::find_if(problems, is_unmet)->advice;
  };
  const std::string moves = "ranges and groups that do not meet their rule: 2";
  EXPECT_THAT(advice(moves), HasSubstr("Placement moves their replicas"));
  apply_(registry::RemoveNode{NodeId(4), {}});
  EXPECT_THAT(advice(moves), HasSubstr("normal while node 4 is being removed"));
  EXPECT_THAT(advice("rule fast needs 4 nodes, there are 3"), HasSubstr("Add suitable nodes"));
}

TEST_F(ZonesTest, RangeInOneZone_AdviceFollowsItsRuleAndPlacement) {
  start("abca");
  placement::Rule rule = placement::default_rule();
  add_range({1, 2, 4}, rule);
  EXPECT_EQ(assess().problems.at(0).command, "multiraftctl placement status");
  apply_(registry::PausePlacement{});
  EXPECT_EQ(assess().problems.at(0).command, "multiraftctl placement resume");
  rule.voters = 4;
  apply_(registry::PutRule{rule});
  EXPECT_THAT(problems(), Contains(HasSubstr("Rule default has a number of voters")));
  rule.voters = 3;
  rule.constraints = {{"zone", "c", true}};
  apply_(registry::PutRule{rule});
  EXPECT_EQ(assess().status(), "ok");
  EXPECT_EQ(assess().problems.at(0).code.name(), "zone_confined");
}

TEST_F(ZonesTest, GroupOne_CountsOnceAnyMemberHasSeenAWrite_OrTooFewCanTell) {
  start("abca");
  EXPECT_THAT(problems(), IsEmpty());
  EXPECT_THAT(objections("a"), IsEmpty());
  usage_[4] = GroupUsage::kUsed;
  EXPECT_THAT(problems(), ElementsAre(HasSubstr("zone a: group 1. The cluster is moving")));
  EXPECT_THAT(objections("a"), ElementsAre(HasSubstr("group 1")));
  usage_[3] = usage_[4] = GroupUsage::kUnknown;
  EXPECT_EQ(tolerance(), 1u);
  usage_[2] = GroupUsage::kUnknown;
  EXPECT_EQ(tolerance(), 0u);
}

TEST_F(ZonesTest, UnusedGroupOneWithoutQuorum_IsNoOutage_AndBlocksNoStop) {
  start("abcddd");
  nodes_[3].dead = nodes_[4].dead = nodes_[5].dead = true;
  EXPECT_EQ(assess().status(), "degraded");
  EXPECT_THAT(problems(), Not(Contains(HasSubstr("unsafe recover"))));
  EXPECT_THAT(stop({NodeId(2)}).reasons, IsEmpty());
  EXPECT_TRUE(stop({NodeId(), false, "d"}).is_down);
}

TEST_F(ZonesTest, GroupOne_IsNotUnused_IfASilentNewVoterMayCompleteAMajority) {
  start("abcd");
  nodes_[2].dead = nodes_[3].dead = true;
  EXPECT_EQ(assess().unused_without_quorum.size(), 1u);
  apply_(join(5, 1, 1, {}, kSupportedVersions));
  NodeInfo& fifth = nodes_.emplace_back();
  fifth.id = NodeId(5);
  fifth.dead = true;
  EXPECT_THAT(assess().unused_without_quorum, IsEmpty());
}

TEST_F(ZonesTest, AllZonesButOneAreDrained_IsDegraded) {
  start("abc");
  apply_(registry::DrainNode{NodeId(2)});
  EXPECT_EQ(assess().status(), "ok");
  apply_(registry::DrainNode{NodeId(3)});
  const Health health = assess();
  EXPECT_EQ(health.status(), "degraded");
  EXPECT_EQ(health.zone_failure_tolerance, 0u);
  EXPECT_EQ(health.problems.at(0).code.name(), "zones_drained");
  EXPECT_EQ(health.problems.at(0).command, "multiraftctl node undrain 2");
}

}  // namespace
}  // namespace multiraft::service
