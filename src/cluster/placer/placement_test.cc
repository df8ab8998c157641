#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/range_groups.h"
#include "cluster/placer/placement_commands.h"
#include "cluster/testing/fake_cluster.h"

namespace multiraft::cluster {
namespace {

using namespace testing;
using registry::Place;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr uint64_t kRange = kFirstRangeGroup.value;
constexpr int64_t kMinute = 60 * env::kSecond;

/// Four nodes with the labels name=1 to name=4, and a range on the first three.
class PlacementTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (uint64_t id = 1; id <= 4; ++id) {
      cluster_.node(id).versions = {1, 2};
      ASSERT_TRUE(cluster_.start(id, StartOptions{id == 1 ? 0u : 1u}));
      cluster_.run_for(5 * env::kSecond);
    }
    ASSERT_TRUE(reaches({1, 2, 3}));
  }
  void TearDown() override { EXPECT_THAT(cluster_.violations(), IsEmpty()); }

  bool reaches(const std::vector<uint64_t>& voters) {
    return cluster_.run_until([&] { return cluster_.voters(kRange) == voters; }, 2 * kMinute);
  }
  void set_rule(uint32_t voters, std::string_view constraint) {
    placement::Rule rule = placement::default_rule();
    rule.voters = voters;
    rule.constraints = {*placement::Constraint::parse(constraint)};
    ASSERT_TRUE(cluster_.propose(2, registry::PutRule{rule}).status());
  }
  std::vector<std::string> problems() {
    return cluster_.node(4).controller->placement_stats().problems;
  }

  FakeCluster cluster_;
};

TEST_F(PlacementTest, DeadLeaderOfGroupZero_IsReplacedAfterFiveMinutes) {
  cluster_.kill(1);
  cluster_.run_for(4 * kMinute);
  EXPECT_THAT(cluster_.voters(kRange), ElementsAre(1, 2, 3));
  EXPECT_TRUE(reaches({2, 3, 4}));
}

TEST_F(PlacementTest, MoveToAFullDisk_NeedsForce) {
  cluster_.run_for(5 * env::kSecond);
  PlacementStatus status;
  for (uint64_t id = 1; id <= 4; ++id) {
    status.nodes.emplace_back().report.id = NodeId(id);
    status.nodes.back().answers = true;
  }
  const auto is_allowed = [&](bool force) {
    const MoveReplica move{kFirstRangeGroup, NodeId(3), NodeId(4)};
    return std::holds_alternative<registry::PlaceReplicas>(
        check_move(*cluster_.node(1).controller->view(), status, move, force));
  };
  EXPECT_TRUE(is_allowed(false));
  status.nodes.back().report.is_full = true;
  EXPECT_FALSE(is_allowed(false));
  EXPECT_TRUE(is_allowed(true));
}

TEST_F(PlacementTest, TargetOfAMoveDies_RangeKeepsItsVoters) {
  cluster_.after_change = [](GroupId group, const raft::ConfState& conf) {
    EXPECT_TRUE(group != kFirstRangeGroup || conf.voters.size() == 3);
  };
  cluster_.kill(4);
  const registry::PlaceReplicas move{kFirstRangeGroup,
                                     places_of(*cluster_.view(1).group(kFirstRangeGroup)),
                                     {{NodeId(3), Place::kNone}, {NodeId(4), Place::kVoter}}};
  const registry::OperationId id = cluster_.propose(1, move).operation;
  cluster_.run_for(6 * kMinute);
  EXPECT_EQ(cluster_.view(1).operations().find(id)->state, registry::OperationState::kCancelled);
  EXPECT_THAT(cluster_.voters(kRange), ElementsAre(1, 2, 3));
  EXPECT_THAT(cluster_.learners(kRange), IsEmpty());
}

TEST_F(PlacementTest, Paused_MovesNothingAndSaysSo) {
  cluster_.propose(1, registry::PausePlacement{true});
  set_rule(3, "name!=1");
  cluster_.run_for(kMinute);
  EXPECT_THAT(cluster_.voters(kRange), ElementsAre(1, 2, 3));
  EXPECT_THAT(problems(), ElementsAre(HasSubstr("paused")));
  cluster_.propose(1, registry::PausePlacement{false});
  EXPECT_TRUE(reaches({2, 3, 4}));
  EXPECT_TRUE(cluster_.run_until([&] { return problems().empty(); }));
}

TEST_F(PlacementTest, SingleVoter_Moves) {
  set_rule(1, "name=4");
  EXPECT_TRUE(reaches({4}));
}

TEST_F(PlacementTest, RemovalThatARuleForbids_WaitsAndIsReported) {
  set_rule(3, "name!=4");
  ASSERT_TRUE(cluster_.change(1, registry::RemoveNode{NodeId(3), {}}).status);
  cluster_.run_for(kMinute);
  EXPECT_THAT(cluster_.voters(kRange), ElementsAre(1, 2, 3));
  EXPECT_THAT(problems(), ElementsAre(HasSubstr("needs 3 nodes")));
  cluster_.propose(1, registry::DeleteRule{"default"});
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.node(3).removed > 0; }));
  EXPECT_THAT(cluster_.voters(kRange), ElementsAre(1, 2, 4));
}

}  // namespace
}  // namespace multiraft::cluster
