// What the planner says when it leaves things as they are.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "placement/testing/small_cluster.h"

namespace multiraft::placement {
namespace {

using namespace testing;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// One small range on nodes 1 to 3. Node 4 is empty.
class Explain : public ::testing::Test {
 protected:
  Explain() {
    for (uint64_t node = 1; node <= 3; ++node) cluster_.add_node(node);
    cluster_.add_node(4, "disk=nvme");
    cluster_.add_range(0, {1, 2, 3}, 64);
  }
  std::vector<std::string> reasons_of(uint64_t node) {
    EXPECT_THAT(cluster_.plan(), IsEmpty());
    return cluster_.planner().explain(NodeId(node))->reasons;
  }

  SmallCluster cluster_;
};

TEST_F(Explain, EmptyNode_SaysThatTheOthersHaveTooLittleData) {
  EXPECT_THAT(reasons_of(4), ElementsAre(HasSubstr("no node is fuller by more than 192 MiB")));
  EXPECT_THAT(reasons_of(2), IsEmpty());
  for (uint64_t range = 1; range < 20; ++range) cluster_.add_range(range, {1, 2, 3}, 64);
  EXPECT_THAT(cluster_.planner().explain(NodeId(4))->reasons, IsEmpty());
}

TEST_F(Explain, SilentNode_SaysWhenItIsReplaced) {
  cluster_.silence(3);
  cluster_.pass(60'000);
  EXPECT_THAT(reasons_of(3), Contains(HasSubstr("wait at least 300 s (-dead_after_s)")));
  cluster_.pass(300'000);
  cluster_.plan();
  EXPECT_THAT(cluster_.planner().explain(NodeId(3))->reasons,
              Contains(HasSubstr("due for replacement")));
}

TEST_F(Explain, PreferredLeaderWithoutAReplica_IsAFaultOfTheRange) {
  Rule rule = default_rule();
  rule.leaders = {Constraint::parse("disk=nvme").value()};
  cluster_.planner().set_rules({rule});
  EXPECT_THAT(cluster_.plan(), IsEmpty());
  EXPECT_THAT(cluster_.planner().explain(range_id(0))->faults,
              ElementsAre(HasSubstr("prefers for the leader")));
}

TEST_F(Explain, PreferenceThatNoNodeMeets_IsReported_ButNotAsTheCauseOfUnmetRanges) {
  Rule rule = default_rule();
  rule.leaders = {Constraint::parse("disk=tape").value()};
  cluster_.planner().set_rules({rule});
  cluster_.plan();
  EXPECT_THAT(cluster_.planner().summary().unmet, ElementsAre(HasSubstr("prefers leaders")));
  rule.voters = 4;
  cluster_.planner().set_rules({rule});
  cluster_.change_node(4, [](Node& node) { node.draining = true; });
  cluster_.plan();
  EXPECT_EQ(cluster_.planner().summary().unmet_ranges, 1u);
  EXPECT_THAT(cluster_.planner().summary().unmet, IsEmpty());
}

TEST_F(Explain, SilentNodeThatLeaves_IsNotSaidToKeepItsReplicas) {
  cluster_.silence(3);
  cluster_.change_node(3, [](Node& node) { node.leaving = true; });
  cluster_.plan();
  EXPECT_THAT(cluster_.planner().explain(NodeId(3))->reasons,
              ::testing::Not(Contains(HasSubstr("keeps its replicas"))));
}

}  // namespace
}  // namespace multiraft::placement
