#include "service/health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "registry/testing/commands.h"

namespace multiraft::service {
namespace {

using namespace registry::testing;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class HealthTest : public ::testing::Test {
 protected:
  HealthTest() {
    apply_(bootstrap());
    for (uint64_t node = 2; node <= 3; ++node) apply_(join(node));
    apply_.settle_all();
    apply_(create(7, {1, 2, 3}));
    for (uint64_t id = 1; id <= 3; ++id) {
      NodeInfo node;
      node.id = NodeId(id);
      node.state = "live";
      nodes_.push_back(std::move(node));
    }
  }
  Health assess(bool registry_has_leader = true) {
    return assess_health({apply_.view(), nodes_, registry_has_leader,
                          [this](GroupId group) { return group != leaderless_; }, ""});
  }

  Applied apply_;
  std::vector<NodeInfo> nodes_;
  GroupId leaderless_;
};

TEST_F(HealthTest, AllIsWell_HasNoReasons) {
  const Health health = assess();
  EXPECT_EQ(health.status, "ok");
  EXPECT_THAT(health.reasons, IsEmpty());
  EXPECT_EQ(health.groups, 2u);
  EXPECT_EQ(health.live, 3u);
}

TEST_F(HealthTest, OneNodeIsDead_IsDegraded) {
  nodes_[2].dead = true;
  const Health health = assess();
  EXPECT_EQ(health.status, "degraded");
  EXPECT_EQ(health.under_replicated, 2u);
  EXPECT_EQ(health.leaderless, 0u);
  EXPECT_EQ(health.dead, 1u);
  EXPECT_THAT(health.reasons, ElementsAre(HasSubstr("dead nodes: 3"), HasSubstr("1, 7")));
}

TEST_F(HealthTest, MajorityIsDead_IsUnavailable) {
  nodes_[1].dead = nodes_[2].dead = true;
  const Health health = assess(false);
  EXPECT_EQ(health.status, "unavailable");
  EXPECT_EQ(health.leaderless, 2u);
  EXPECT_THAT(health.reasons.front(), HasSubstr("registry"));
}

TEST_F(HealthTest, GroupWithoutALeader_IsUnavailable) {
  leaderless_ = GroupId(7);
  const Health health = assess();
  EXPECT_EQ(health.status, "unavailable");
  EXPECT_THAT(health.reasons, ElementsAre(HasSubstr("without a known leader: 7")));
}

TEST_F(HealthTest, DeadNodeThatIsBeingRemoved_StillCountsWhereItVotes) {
  apply_(create(8, {1, 3}));
  nodes_[2].dead = true;
  nodes_[2].state = "leaving";
  apply_(remove(8, 3));
  const Health health = assess();
  EXPECT_EQ(health.dead, 1u);
  EXPECT_EQ(health.status, "unavailable");
  EXPECT_THAT(health.reasons.front(), HasSubstr("serve nobody: 8"));
}

TEST_F(HealthTest, ReplicasThatDiffer_AreDegraded_AndWithoutAMajoritySayWhatToDo) {
  registry::RecordComparison result = comparison_of(apply_.group(7));
  result.agreement = registry::Agreement::kNoMajority;
  apply_(result);
  EXPECT_EQ(assess().status, "degraded");
  EXPECT_EQ(assess().differing, 1u);
  EXPECT_THAT(assess().reasons, ElementsAre(HasSubstr("member set NODE")));
  apply_(comparison_of(apply_.group(7)));
  EXPECT_EQ(assess().status, "ok");
}

TEST_F(HealthTest, DiskThatIsNearlyFull_IsDegraded) {
  nodes_[0].disk_total_bytes = uint64_t{100} << 30;
  nodes_[0].disk_free_bytes = 1 << 20;
  EXPECT_THAT(assess().reasons, ElementsAre(HasSubstr("nodes 1")));
  EXPECT_EQ(assess().status, "degraded");
}

}  // namespace
}  // namespace multiraft::service
