#include "backup/restore_obstacles.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace multiraft::backup {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

/// Nodes 3 and 4 are down.
class RestoreObstacleTest : public ::testing::Test {
 protected:
  static constexpr GroupId kGroup{7};

  RestoreObstacleTest() {
    cluster_.nodes = {{NodeId(1), {true, false, {"a:8080", "a:9090"}}},
                      {NodeId(2), {}},
                      {NodeId(3), {false, true}},
                      {NodeId(4), {false, true}}};
  }
  RestoreObstacle for_group(uint64_t port = 0) const {
    RestoreNeeds needs;
    needs.groups[kGroup] = port;
    return find_restore_obstacle(needs, cluster_);
  }

  ClusterSurvey cluster_;
};

TEST_F(RestoreObstacleTest, DownNodesThatItDoesNotNeed_AreNoObstacle) {
  cluster_.deletions[GroupId(8)] = {NodeId(3)};
  cluster_.groups[GroupId(9)] = {{NodeId(3)}};
  EXPECT_TRUE(for_group().refusal.is_ok());
  cluster_.groups[kGroup] = {{NodeId(1), NodeId(2), NodeId(3)}};
  EXPECT_TRUE(for_group().refusal.is_ok());
}

TEST_F(RestoreObstacleTest, Deletion_NamesTheNodeThatIsDown_AndIsAwaitedLongerWithoutOne) {
  cluster_.deletions[kGroup] = {NodeId(2), NodeId(4)};
  const RestoreObstacle stuck = for_group();
  EXPECT_THAT(stuck.refusal.message(),
              AllOf(HasSubstr("node 4"), Not(HasSubstr("node 2")), Not(HasSubstr("node 3"))));
  cluster_.deletions[kGroup] = {NodeId(2)};
  EXPECT_GT(for_group().patience_ns, stuck.patience_ns);
}

TEST_F(RestoreObstacleTest, GroupWithoutAMajority_NamesItsVotersThatAreDown) {
  cluster_.groups[kGroup] = {{NodeId(1), NodeId(3)}};
  EXPECT_THAT(for_group().refusal.message(), HasSubstr("unreachable: node 3."));
}

TEST_F(RestoreObstacleTest, RangeWithoutAMajority_OnlyStopsARestoreOfItsKeys) {
  cluster_.ranges.push_back({{GroupId(20), "h", "p"}, {NodeId(1), NodeId(3), NodeId(4)}});
  const auto is_refused = [this](const char* start, const char* end) {
    RestoreNeeds needs;
    needs.spans.push_back({start, end});
    return !find_restore_obstacle(needs, cluster_).refusal.is_ok();
  };
  EXPECT_TRUE(is_refused("", ""));
  EXPECT_TRUE(is_refused("o", "z"));
  EXPECT_FALSE(is_refused("", "h"));
  EXPECT_FALSE(is_refused("p", ""));
}

TEST_F(RestoreObstacleTest, PortInUse_IsRefusedAtOnce_EvenBehindAnotherObstacle) {
  cluster_.groups[GroupId(8)] = {{NodeId(1)}, 2379};
  cluster_.deletions[GroupId(6)] = {NodeId(2)};
  RestoreNeeds needs;
  needs.groups = {{GroupId(6), 0}, {kGroup, 2379}};
  const RestoreObstacle obstacle = find_restore_obstacle(needs, cluster_);
  EXPECT_THAT(obstacle.refusal.message(), HasSubstr("store 8 uses"));
  EXPECT_EQ(obstacle.patience_ns, 0);
  EXPECT_THAT(for_group(9090).refusal.message(), HasSubstr("node 1 uses"));
  EXPECT_TRUE(for_group(90).refusal.is_ok());
}

TEST_F(RestoreObstacleTest, Store_OnlyTakesTheRowsOfAStore) {
  cluster_.groups[kGroup] = {{NodeId(1)}, 2379};
  EXPECT_EQ(for_group().refusal.code(), StatusCode::kConflict);
  EXPECT_TRUE(for_group(2379).refusal.is_ok());
}

TEST_F(RestoreObstacleTest, ClusterWithoutALiveNode_IsRefused) {
  for (auto& [id, node] : cluster_.nodes) node.is_live = false;
  EXPECT_EQ(for_group().refusal.code(), StatusCode::kUnavailable);
}

TEST(RefusedGroups, AreFoundInASuccessfulResponse) {
  client::Response response;
  response.status = 200;
  response.body = R"([{"id":6,"status":202},{"id":7,"status":409,"detail":"node 3"}])";
  const auto refusals = refused_groups(response);
  ASSERT_TRUE(refusals.is_ok());
  ASSERT_EQ(refusals->size(), 1u);
  EXPECT_EQ(refusals->front().why.code(), StatusCode::kConflict);
  EXPECT_EQ(refusals->front().why.message(), "cannot create group 7: node 3");
  response.body = "<html>";
  EXPECT_FALSE(refused_groups(response).is_ok());
}

}  // namespace
}  // namespace multiraft::backup
