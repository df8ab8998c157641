#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "registry/testing/commands.h"
#include "service/health/health_monitor.h"
#include "service/health/names.h"
#include "service/health/stop_check.h"

namespace multiraft::service {
namespace {

using namespace registry::testing;
using nodes::CopyState;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// Three nodes with the groups 0, 1 and 7, all of which node 1 leads.
class HealthTest : public ::testing::Test {
 protected:
  HealthTest() {
    apply_(bootstrap());
    for (uint64_t node = 2; node <= 3; ++node) apply_(join(node));
    apply_.settle_all();
    apply_(apply_.registry_voters({1, 2, 3}));
    apply_.settle_all();
    apply_(create(7, {1, 2, 3}));
    for (uint64_t id = 1; id <= 3; ++id) {
      nodes_.emplace_back().id = NodeId(id);
      said_[id].replication_revision = 2;
    }
    for (const uint64_t group : {0u, 1u, 7u}) lead(group);
  }
  void lead(uint64_t group) {
    nodes::ReplicationReport& report = replication_[1];
    report.led.push_back({GroupId(group), static_cast<uint32_t>(report.lineups.size())});
    auto& copies = report.lineups.emplace_back().copies;
    for (const uint64_t node : apply_.voters(group)) copies.push_back({NodeId(node), true});
  }
  nodes::Copy& in_group_7(size_t node) { return replication_[1].lineups[2].copies[node - 1]; }

  HealthFacts facts() {
    for (const NodeInfo& node : nodes_) reports_.erase(node.id);
    for (const auto& [node, report] : said_) {
      auto sent = std::make_shared<const nodes::ReplicationReport>(replication_[node]);
      reports_.put(NodeId(node), {report, 0, sent});
    }
    HealthFacts known{NodeId(3), now_, apply_.registry.share(), reports_, nodes_};
    known.unix_ms = unix_ms_;
    return known;
  }
  Health assess() { return monitor_.assess(facts()); }
  std::vector<std::string> reasons() {
    std::vector<std::string> texts;
    for (const Problem& problem : assess().problems) texts.push_back(problem.text());
    return texts;
  }
  StopVerdict stop(uint64_t node, bool allow_small_groups = false) {
    const HealthFacts known = facts();
    cluster::ReplicationView replication = known.replication();
    return assess_stop(replication, Zones(*known.view, nodes_), {NodeId(node), allow_small_groups});
  }

  Applied apply_;
  std::vector<NodeInfo> nodes_;
  std::map<uint64_t, nodes::SelfReport> said_;
  std::map<uint64_t, nodes::ReplicationReport> replication_;
  nodes::ReportTable reports_;
  env::MonotonicTime now_;
  uint64_t unix_ms_ = 0;
  HealthMonitor monitor_;
};

TEST_F(HealthTest, AllIsWell_ToleratesOneFailure) {
  EXPECT_THAT(reasons(), IsEmpty());
  EXPECT_EQ(assess().status(), "ok");
  EXPECT_EQ(assess().failure_tolerance, 1u);
  EXPECT_EQ(assess().groups.total, 2u);
  for (uint64_t node = 1; node <= 3; ++node) EXPECT_THAT(stop(node).reasons, IsEmpty());
}

TEST_F(HealthTest, ChangeThatWaitsForAFullDisk_NamesTheGroupAndTheNode) {
  apply_(create(8, {1, 2}));
  lead(8);
  apply_(registry::ChangeMembers{GroupId(8), true, true, {{NodeId(1)}, {NodeId(3)}}});
  const auto names_it = ::testing::Contains(HasSubstr("voter: group 8 (node 3 lacks disk space)"));
  EXPECT_THAT(reasons(), ::testing::Not(names_it));
  said_[3].disk_low = true;
  EXPECT_THAT(reasons(), names_it);
}

TEST_F(HealthTest, Feed_AddsUpTheReportsOfAllLeaders) {
  apply_(registry::PutFeed{"billing"});
  const uint64_t number = apply_.view().feeds()->at(0).number;
  said_[1].history.feeds = {{number, 100, 7}, {number + 1, 5, 5, true, 1}};
  said_[2].history.feeds = {{number, 20, 9}};
  EXPECT_THAT(reasons(), IsEmpty());
  EXPECT_EQ(assess().feeds.at(0).history_bytes, 120u);
  said_[1].history.feeds[0].is_lagging = true;
  EXPECT_EQ(assess().problems.at(0).code.name(), "feed_lagging");
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("billing (9 s behind)")));
}

TEST_F(HealthTest, StalledCheckpoints_NameTheirCause_AndDegradeOnlyForABackup) {
  said_[2].cuts.of_others = {50, "range 9 keeps changing"};
  EXPECT_TRUE(assess().problems.at(0).is_notice);
  said_[1].cuts.of_backups = {46, "range 8 has no leader"};
  said_[2].cuts.of_backups = {70, "range 9 has no leader"};
  const Problem problem = assess().problems.at(0);
  EXPECT_EQ(problem.code.name(), "checkpoints_stalled");
  EXPECT_FALSE(problem.is_notice);
  EXPECT_THAT(problem.summary, HasSubstr("node 2 for 70 s, because range 9 has no leader"));
}

TEST_F(HealthTest, LostFeed_IsReportedUntilItIsPinnedAgain_EvenByAnOldReport) {
  apply_(registry::PutFeed{"billing"});
  const registry::FeedPinned pinned{apply_.view().feeds()->at(0).number};
  said_[2].history.feeds = {{.number = pinned.number, .lost_after = 0}};
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("creation was interrupted: billing")));
  apply_(pinned);
  EXPECT_THAT(reasons(), IsEmpty());
  said_[2].history.feeds[0].lost_after = 1;
  EXPECT_EQ(assess().status(), "degraded");
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("get 410: billing")));
  apply_(pinned);
  EXPECT_THAT(reasons(), IsEmpty());
}

TEST_F(HealthTest, RestartedFeed_IsReportedUntilItsConsumerHasACopy) {
  apply_(registry::PutFeed{"billing"});
  const uint64_t number = apply_.view().feeds()->at(0).number;
  apply_(registry::NoteFeedRestart{number});
  apply_(registry::FeedPinned{number});
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("no new copy yet: billing")));
  apply_(registry::NoteFeedRestart{number, apply_.view().feeds()->at(0).open_restart});
  EXPECT_THAT(reasons(), IsEmpty());
}

TEST_F(HealthTest, ShortDisk_NamesTheFeeds_AndDegradesOnceTheyFillHalfOfItsRoom) {
  said_[2].history.short_bytes_max = 64 << 20;
  EXPECT_THAT(reasons(), IsEmpty()) << "nothing can be dropped";
  apply_(registry::PutFeed{"audit"});
  apply_(registry::PutFeed{"billing"});
  said_[1].history.shares = {{NodeId(2), 20 << 20}, {NodeId(3), 90 << 20}};
  EXPECT_TRUE(assess().problems.at(0).is_notice);
  said_[3].history.shares = {{NodeId(2), 20 << 20}};
  said_[3].history.feeds = {{apply_.view().feeds()->at(1).number, 20 << 20}};
  EXPECT_EQ(assess().status(), "degraded");
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("node 2 (40 of 64 MiB used)")));
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("these feeds: billing")));
}

TEST_F(HealthTest, LostFeedOfABackup_HasItsCause_AndAdviceAboutTheBackup) {
  apply_(registry::PutFeed{"backup-main"});
  apply_(registry::ReportBackup{"backup-main"});
  const uint64_t number = apply_.view().feeds()->at(0).number;
  apply_(registry::FeedPinned{number});
  said_[1].history.losses = {{number, 1, nodes::FeedLoss::kDiskSpace}};
  said_[2].history.feeds = {{.number = number, .lost_after = 1}};
  said_[3].history.losses = {{number, 0, nodes::FeedLoss::kLargeWrite}};
  EXPECT_EQ(assess().feeds.at(0).loss, nodes::FeedLoss::kDiskSpace);
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("continuous backups")));
}

TEST_F(HealthTest, Backup_IsStaleByItsReports_AndThenByItsRestorePoint) {
  apply_(registry::ReportBackup{.name = "b", .max_age_seconds = 10, .now_ms = 5'000});
  EXPECT_THAT(reasons(), IsEmpty()) << "the clock of this node is behind";
  unix_ms_ = 15'999;
  EXPECT_THAT(reasons(), IsEmpty());
  unix_ms_ = 16'000;
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("b (no restore point yet)")));
  apply_(registry::ReportBackup{.name = "b", .restore_point_ms = 4'000, .now_ms = unix_ms_});
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("b (older than 10 s)")));
  EXPECT_EQ(assess().backups.at(0).age_seconds, 12u);
  apply_(registry::ReportBackup{.name = "b", .max_age_seconds = 0, .now_ms = unix_ms_});
  EXPECT_THAT(reasons(), IsEmpty());
}

TEST_F(HealthTest, OneNodeIsDead_IsDegraded) {
  nodes_[2].dead = true;
  EXPECT_EQ(assess().status(), "degraded");
  EXPECT_EQ(assess().groups.under_replicated, 2u);
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("node remove 3"), HasSubstr("group 1, group 7")));
}

TEST_F(HealthTest, NodeIsTooOld_NamesTheUpgradePathBeforeItsRemoval) {
  nodes_[1].is_too_old = nodes_[1].dead = true;
  EXPECT_EQ(assess().problems.at(0).code.name(), "nodes_too_old");
  EXPECT_THAT(reasons().at(0), HasSubstr("too old to take part: 2"));
  EXPECT_THAT(reasons().at(0), HasSubstr(upgrade_path()));
}

TEST_F(HealthTest, SecondNodeIsNotYetDeclaredDead_RemovalIsNotAdvised) {
  nodes_[0].dead = true;
  nodes_[1].state = "suspect";
  EXPECT_EQ(assess().problems.at(0).command, "multiraftctl node list");
}

TEST_F(HealthTest, MajorityIsDead_NamesTheNodesFirst) {
  nodes_[0].dead = nodes_[1].dead = true;
  const Health health = assess();
  EXPECT_EQ(health.status(), "unavailable");
  EXPECT_EQ(health.groups.leaderless, 2u);
  EXPECT_EQ(health.problems.at(0).code.name(), "nodes_dead");
  EXPECT_EQ(health.problems.at(0).command, "multiraftctl unsafe recover --lost 1,2");
}

TEST_F(HealthTest, VoterNeedsASnapshot_OnlyItsOwnNodeMayStop) {
  in_group_7(3).state = CopyState::kNeedsSnapshot;
  EXPECT_EQ(assess().failure_tolerance, 0u);
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("node 3 is waiting for a Raft snapshot: group 7")));
  EXPECT_THAT(stop(2).reasons, ElementsAre(HasSubstr("need node 2: group 7")));
  EXPECT_THAT(stop(3).reasons, IsEmpty());
  in_group_7(2).state = CopyState::kUnreachable;
  EXPECT_EQ(assess().status(), "unavailable");
}

TEST_F(HealthTest, JointConfiguration_CountsItsWeakerHalf) {
  in_group_7(1).outgoing_voter = in_group_7(2).outgoing_voter = true;
  EXPECT_EQ(assess().failure_tolerance, 0u);
  EXPECT_THAT(stop(2, true).reasons, ElementsAre(HasSubstr("membership change")));
  EXPECT_THAT(stop(3).reasons, IsEmpty());
}

TEST_F(HealthTest, NodeThatStopsIsFullOrDoesNotReport_IsNotReliedOn) {
  said_[2].disk_low = true;
  EXPECT_THAT(stop(1).reasons, ElementsAre(HasSubstr("node 2 has a nearly full disk")));
  said_[2].stopping = true;
  EXPECT_THAT(stop(1).reasons, ElementsAre(HasSubstr("shutting down")));
  said_.erase(2);
  EXPECT_THAT(stop(1).reasons, ElementsAre(HasSubstr("node 2 does not respond")));
  EXPECT_EQ(assess().status(), "degraded");
  EXPECT_EQ(assess().failure_tolerance, 0u);
}

TEST_F(HealthTest, LogThatStallsOnAFullDisk_IsNoReasonToRemoveTheNode) {
  said_[2].disk_stalled = true;
  EXPECT_EQ(assess().problems.at(0).command, "multiraftctl node remove 2");
  said_[2].disk_low = true;
  EXPECT_EQ(assess().problems.at(0).code.name(), "disk_low");
}

TEST_F(HealthTest, FollowersThatCannotReachEachOther_NeedTheirLeader) {
  replication_[2].unheard = {NodeId(3)};
  EXPECT_THAT(stop(1).reasons, ElementsAre(HasSubstr("node 2 does not hear from node 3")));
  EXPECT_THAT(stop(2).reasons, IsEmpty());
}

TEST_F(HealthTest, GroupThatNoLeaderReports_ForbidsStopsAtOnce_AndBecomesAProblem) {
  replication_[1].led.pop_back();
  EXPECT_THAT(stop(2).reasons, ElementsAre(HasSubstr("no leader has reported")));
  EXPECT_THAT(reasons(), IsEmpty());
  now_ = now_ + HealthMonitor::kUnreportedNs;
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("no leader reports")));
  said_[2].leaderless = said_[3].leaderless = {GroupId(7)};
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("without a known leader: group 7")));
  EXPECT_EQ(assess().status(), "unavailable");
}

TEST_F(HealthTest, GroupOfTwo_IsHealthy_ButStopsOnlyWithConsent) {
  apply_(create(8, {1, 3}));
  lead(8);
  EXPECT_EQ(assess().status(), "ok");
  EXPECT_EQ(assess().failure_tolerance, 0u);
  EXPECT_THAT(stop(3).reasons, ElementsAre(HasSubstr("--allow-small-groups")));
  EXPECT_THAT(stop(3, true).reasons, IsEmpty());
}

TEST_F(HealthTest, GroupWithOneCopy_IsNamedWithTheCommandThatExtendsIt) {
  apply_(create(8, {2}));
  lead(8);
  EXPECT_EQ(assess().status(), "ok");
  ASSERT_THAT(reasons(), ElementsAre(HasSubstr("could give them: group 8")));
  EXPECT_EQ(assess().problems[0].command, "multiraftctl -g 8 member set 1,2,3");
}

TEST_F(HealthTest, RemovalUnderWay_CountsAsDoneForAStop) {
  apply_(remove(7, 3));
  EXPECT_THAT(stop(2).reasons, ElementsAre(HasSubstr("membership change")));
}

TEST_F(HealthTest, DeadNodeThatIsBeingRemoved_StillCountsWhereItVotes) {
  apply_(create(8, {1, 2}));
  nodes_[1].dead = true;
  apply_(remove(8, 2));
  EXPECT_EQ(assess().status(), "unavailable");
  EXPECT_THAT(reasons().at(1), HasSubstr("are unavailable: group 8"));
}

TEST_F(HealthTest, AllWorkingNodesAreDrained_IsUnavailable) {
  apply_(registry::DrainNode{NodeId(2)});
  apply_(registry::DrainNode{NodeId(3)});
  EXPECT_EQ(assess().status(), "ok");
  nodes_[0].dead = true;
  EXPECT_THAT(reasons().at(1), HasSubstr("no node is ready"));
  EXPECT_EQ(assess().problems.at(1).command, "multiraftctl node undrain 2");
  nodes_[0].dead = false;
  apply_(registry::DrainNode{NodeId(1)});
  EXPECT_EQ(assess().status(), "unavailable");
  EXPECT_EQ(assess().problems.at(0).code.name(), "no_ready_node");
}

TEST_F(HealthTest, Readiness_WaitsForOwnVoters_OnlyOnce) {
  in_group_7(3).state = CopyState::kBehind;
  EXPECT_FALSE(monitor_.caught_up(facts()).ok);
  std::swap(in_group_7(3).state, in_group_7(2).state);
  EXPECT_TRUE(monitor_.caught_up(facts()).ok);
  in_group_7(3).state = CopyState::kBehind;
  EXPECT_TRUE(monitor_.caught_up(facts()).ok);
}

TEST_F(HealthTest, Readiness_DoesNotWaitForeverForAGroupWithoutAQuorum) {
  apply_(create(8, {2, 3}));
  nodes_[1].dead = true;
  replication_[3].behind = {GroupId(8)};
  EXPECT_FALSE(monitor_.caught_up(facts()).ok);
  now_ = now_ + HealthMonitor::kLeaderWaitNs;
  EXPECT_TRUE(monitor_.caught_up(facts()).ok);
}

TEST_F(HealthTest, ReplicasThatDiffer_AreDegraded_AndWithoutAMajoritySayWhatToDo) {
  registry::RecordComparison result = comparison_of(apply_.group(7));
  result.agreement = registry::Agreement::kNoMajority;
  apply_(result);
  EXPECT_EQ(assess().status(), "degraded");
  EXPECT_EQ(assess().differing, 1u);
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("-g 7 member set NODE")));
  apply_(comparison_of(apply_.group(7)));
  EXPECT_EQ(assess().status(), "ok");
}

TEST_F(HealthTest, DiskThatIsNearlyFull_IsDegraded) {
  nodes_[0].disk_total_bytes = uint64_t{100} << 30;
  nodes_[0].disk_free_bytes = 1 << 20;
  EXPECT_THAT(reasons(), ElementsAre(HasSubstr("full disks: 1")));
  EXPECT_EQ(assess().status(), "degraded");
}

TEST_F(HealthTest, SmallDiskThatIsMostlyFree_IsOk) {
  nodes_[0].disk_total_bytes = uint64_t{512} << 20;
  nodes_[0].disk_free_bytes = uint64_t{400} << 20;
  EXPECT_THAT(reasons(), IsEmpty());
}

TEST(GroupName, OfARange_ShowsItsKeysAsShortAsciiText) {
  registry::GroupRecord group;
  group.id = GroupId(9);
  group.range = registry::RangeRecord{"a\xff\n", std::string(500, 'm')};
  EXPECT_EQ(group_name(group),
            "keys \"a\\xff\\x0a\" to \"" + std::string(40, 'm') + "\"... (range 9)");
}

}  // namespace
}  // namespace multiraft::service
