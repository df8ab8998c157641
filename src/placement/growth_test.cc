// How ranges and managed groups grow from one voter.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "placement/testing/planner_fixtures.h"

namespace multiraft::placement {
namespace {

using ::testing::Contains;
using ::testing::Field;
using ::testing::IsEmpty;

constexpr GroupId kGrowingStore{7};

/// A range and a managed group on node 1. Node 2 has just joined.
class Growth : public ::testing::Test {
 protected:
  Growth() {
    cluster_.add_node(1);
    cluster_.add_node(2);
    cluster_.add_range(0, {1}, 1);
    cluster_.add_range(kGrowingStore, {1}, 0);
    cluster_.change_range(kGrowingStore, [](Range& group, Load&) {
      group.target_voters = 3;
      group.is_managed = true;
    });
  }
  /// Like "1 2l", where "l" marks a learner.
  std::string members(GroupId id) const {
    std::vector<Member> sorted = cluster_.ranges().at(id).members;
    std::ranges::sort(sorted, {}, &Member::node);
    std::string text;
    for (const Member& member : sorted) {
      text += (text.empty() ? "" : " ") + to_string(member.node);
      if (member.role == Role::kLearner) text += "l";
    }
    return text;
  }
  void expect_both(const std::string& expected) {
    cluster_.settle();
    EXPECT_EQ(members(range_id(0)), expected);
    EXPECT_EQ(members(kGrowingStore), expected);
  }

  SmallCluster cluster_{{.skips_two_voters = true, .merge_tiny = true}};
};

TEST_F(Growth, SecondNode_GetsLearners_AndTheThirdBringsBothVotes) {
  expect_both("1 2l");
  cluster_.add_node(3);
  expect_both("1 2 3");
}

TEST_F(Growth, DiscardedSecondNode_GetsNoVote_AndIsReplaced) {
  expect_both("1 2l");
  cluster_.silence(2);
  cluster_.add_node(3);
  expect_both("1 2l 3l");
  cluster_.add_node(4);
  cluster_.pass(600'000);
  expect_both("1 3 4");
}

TEST_F(Growth, VoterWhoseNodeLeaves_IsFollowedByTheLearner) {
  expect_both("1 2l");
  cluster_.change_node(1, [](Node& node) { node.leaving = true; });
  expect_both("1 2");
}

TEST_F(Growth, TwoVoters_KeepTheirVotes) {
  cluster_.add_range(0, {1, 2});
  cluster_.settle();
  EXPECT_EQ(members(range_id(0)), "1 2");
}

TEST_F(Growth, RuleForTwoVoters_IsObeyed_AndOneForFourWaitsForTheThirdNode) {
  Rule rule = default_rule();
  rule.voters = 4;
  cluster_.planner().set_rules({rule});
  expect_both("1 2l");
  rule.voters = 2;
  cluster_.planner().set_rules({rule});
  cluster_.settle();
  EXPECT_EQ(members(range_id(0)), "1 2");
}

TEST_F(Growth, ManagedGroup_IsRepaired_AndANamedOneIsNot) {
  cluster_.add_node(3);
  expect_both("1 2 3");
  cluster_.add_range(GroupId(8), {1, 2, 3}, 0);
  cluster_.add_node(4);
  cluster_.silence(3);
  cluster_.pass(600'000);
  expect_both("1 2 4");
  EXPECT_EQ(members(GroupId(8)), "1 2 3");
  EXPECT_THAT(cluster_.settle(), IsEmpty());
}

TEST_F(Growth, TinyRanges_AreMergedOnTwoNodes) {
  cluster_.change_range(range_id(0), [](Range& range, Load&) { range.end = "m"; });
  cluster_.add_range(1, {1}, 1);
  cluster_.change_range(range_id(1), [](Range& range, Load&) {
    range.start = "m";
    range.has_automatic_start = true;
  });
  EXPECT_THAT(cluster_.settle(), Contains(Field(&Action::kind, ActionKind::kMerge)));
}

}  // namespace
}  // namespace multiraft::placement
