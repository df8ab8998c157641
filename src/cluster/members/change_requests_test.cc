#include "cluster/members/change_requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <malloc.h>

#include "base/cluster_version.h"
#include "cluster/testing/fake_cluster.h"

namespace multiraft::cluster {
namespace {

using namespace testing;
using registry::ChangeMembers;
using registry::MemberPlace;
using registry::OperationState;
using registry::Place;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr ChangeOptions kPatient{120 * env::kSecond, false};

std::vector<MemberPlace> voters(const std::vector<uint64_t>& nodes) {
  std::vector<MemberPlace> members;
  for (const uint64_t node : nodes) members.push_back({NodeId(node), Place::kVoter});
  return members;
}
ChangeMembers set(uint64_t group, const std::vector<uint64_t>& nodes) {
  return {GroupId(group), true, true, voters(nodes)};
}
ChangeMembers give(uint64_t group, uint64_t node, Place place) {
  return {GroupId(group), false, true, {{NodeId(node), place}}};
}

class ChangeRequestsTest : public ::testing::Test {
 protected:
  void TearDown() override { EXPECT_THAT(cluster_.violations(), IsEmpty()); }

  /// Starts nodes 1..n. The first three are in group 7, and all are in group 1.
  void cluster_of(uint64_t n) {
    std::vector<uint64_t> all;
    for (uint64_t id = 1; id <= n; ++id) {
      cluster_.node(id).versions = {1, 2};
      ASSERT_TRUE(cluster_.start(id, StartOptions{id == 1 ? 0U : 1U, 1}));
      ASSERT_TRUE(cluster_.run_until([&] { return cluster_.ready(id); })) << "node " << id;
      all.push_back(id);
      ASSERT_TRUE(cluster_.run_until([&] { return cluster_.voters(1) == all; }));
    }
    ASSERT_TRUE(cluster_.create_group(1, 7, {1, 2, 3}));
    cluster_.run_for(env::kSecond);
  }

  /// From now on, adds each new set of the group's voters to `voter_sets_`.
  void record_voters_of(uint64_t group) {
    cluster_.after_change = [this, group](GroupId changed, const raft::ConfState&) {
      if (changed != GroupId(group)) return;
      std::vector<uint64_t> now = cluster_.voters(group);
      if (voter_sets_.empty() || voter_sets_.back() != now) voter_sets_.push_back(std::move(now));
    };
  }

  std::vector<std::vector<uint64_t>> voter_sets_;
  FakeCluster cluster_;
};

TEST_F(ChangeRequestsTest, Groups_AreMadeWithOneCommandAndHaveLeaders) {
  cluster_of(3);
  const ChangeResult result = cluster_.change(
      2,
      registry::CreateGroups{
          {{GroupId(8), voters({1})}, {GroupId(7), voters({1})}, {{}, voters({1, 3})}}},
      kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  ASSERT_EQ(result.groups.size(), 3u);
  EXPECT_TRUE(result.groups[0].has_leader);
  EXPECT_EQ(result.groups[1].outcome.code, registry::RegistryCode::kConflict);
  EXPECT_TRUE(result.groups[2].has_leader);
  EXPECT_THAT(cluster_.voters(result.groups[2].outcome.group.value), ElementsAre(1, 3));
}

TEST_F(ChangeRequestsTest, NewGroupWithoutALeader_IsAwaitedAsLongAsTheCallerWants) {
  cluster_of(3);
  cluster_.kill(3);
  const env::MonotonicTime asked = cluster_.scheduler().clock().now();
  registry::CreateGroups command;
  command.groups.push_back({GroupId(8), voters({3})});
  const ChangeResult result = cluster_.change(1, command, {30 * env::kSecond, false});
  ASSERT_TRUE(result.status) << result.status.to_string();
  ASSERT_EQ(result.groups.size(), 1u);
  EXPECT_FALSE(result.groups[0].has_leader);
  EXPECT_GE(cluster_.scheduler().clock().now() - asked, 30 * env::kSecond);
}

TEST_F(ChangeRequestsTest, AnsweredRequest_FreesItsCommandBeforeItsTimeIsOver) {
  cluster_of(4);
  const auto heap_bytes = [] { return mallinfo2().uordblks + mallinfo2().hblkhd; };
  constexpr size_t kLargeBytes = size_t{64} << 20;
  const size_t before = heap_bytes();
  ChangeMembers command = give(7, 4, Place::kLearner);
  // Spare capacity moves with the command, and no copy or log entry has it.
  command.members.reserve(kLargeBytes / sizeof(MemberPlace));
  if (heap_bytes() < before + kLargeBytes / 2) GTEST_SKIP() << "another allocator is in use";
  const ChangeResult result = cluster_.change(1, std::move(command), kPatient);
  ASSERT_EQ(result.state, OperationState::kDone) << result.status.to_string();
  EXPECT_LT(heap_bytes(), before + kLargeBytes / 2);
}

TEST_F(ChangeRequestsTest, DeletedGroup_IsGoneEverywhereAndItsNumberIsFree) {
  cluster_of(3);
  const ChangeResult result = cluster_.change(2, registry::DeleteGroup{GroupId(7)}, kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  EXPECT_EQ(result.state, OperationState::kDone);
  for (uint64_t id = 1; id <= 3; ++id) EXPECT_FALSE(cluster_.hosts(id, 7)) << id;
  EXPECT_TRUE(cluster_.create_group(3, 7, {2, 3}));
  EXPECT_THAT(cluster_.voters(7), ElementsAre(2, 3));
}

TEST_F(ChangeRequestsTest, DeletedGroupWithADeadMember_IsReportedAndTheMemberClearsUpLater) {
  cluster_of(3);
  cluster_.kill(3);
  const ChangeResult result = cluster_.change(1, registry::DeleteGroup{GroupId(7)}, kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  EXPECT_EQ(result.state, OperationState::kDone);
  EXPECT_THAT(cluster_.create_group(1, 7, {1, 2}).message(), HasSubstr("still on node 3."));
  ASSERT_TRUE(cluster_.start(3));
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.view(1).remaining().empty(); }));
  EXPECT_FALSE(cluster_.hosts(3, 7));
  EXPECT_TRUE(cluster_.create_group(1, 7, {1, 3}));
}

TEST_F(ChangeRequestsTest, WholeSet_TakesOverInOneJointChange) {
  cluster_of(6);
  cluster_.elect(7, 3);
  record_voters_of(7);
  const ChangeResult result = cluster_.change(5, set(7, {3, 4, 5, 6}), kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  EXPECT_EQ(result.state, OperationState::kDone);
  // First learners are added, then all voters change at once.
  EXPECT_THAT(voter_sets_, ElementsAre(ElementsAre(1, 2, 3), ElementsAre(3, 4, 5, 6)));
  cluster_.run_for(5 * env::kSecond);
  EXPECT_FALSE(cluster_.hosts(1, 7));
  EXPECT_EQ(cluster_.view(1).nodes().size(), 6u);
}

TEST_F(ChangeRequestsTest, SetWithoutAnyOldVoter_NeverGivesAZoneTwoVotes) {
  for (uint64_t id = 1; id <= 6; ++id) {
    cluster_.node(id).versions = {1, kNewestClusterVersion};
    cluster_.node(id).zone = std::to_string(id % 3);
    ASSERT_TRUE(cluster_.start(id, StartOptions{id == 1 ? 0U : 1U}));
    cluster_.run_for(5 * env::kSecond);
  }
  ASSERT_TRUE(cluster_.create_group(1, 7, {1, 2, 3}));
  cluster_.run_for(env::kSecond);
  cluster_.elect(7, 2);
  record_voters_of(7);
  const ChangeResult result = cluster_.change(5, set(7, {4, 5, 6}), kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  EXPECT_EQ(result.state, OperationState::kDone);
  EXPECT_THAT(voter_sets_,
              ElementsAre(ElementsAre(1, 2, 3), ElementsAre(2, 4, 6), ElementsAre(4, 5, 6)));
}

TEST_F(ChangeRequestsTest, ChangeThatWouldLoseTheQuorum_IsRefusedUnlessForced) {
  cluster_of(4);
  cluster_.kill(3);
  ChangeResult result = cluster_.change(1, give(7, 2, Place::kNone), kPatient);
  EXPECT_EQ(result.status.code(), StatusCode::kConflict);
  EXPECT_EQ(result.reason, "would_lose_quorum");
  EXPECT_THAT(result.status.message(), HasSubstr("no response from node 3"));
  // The dead node may be removed, and a new one may be added.
  result = cluster_.change(1, set(7, {1, 2, 4}), kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 2, 4));
  cluster_.kill(4);
  result = cluster_.change(1, give(7, 2, Place::kNone), {0, true});
  EXPECT_TRUE(result.status) << result.status.to_string();
  EXPECT_EQ(result.state, OperationState::kRunning);
}

TEST_F(ChangeRequestsTest, OperationGoesOn_WhenTheLeaderOfGroupZeroDies) {
  cluster_of(5);
  cluster_.kill(5);
  const ChangeResult begun = cluster_.change(1, give(7, 5, Place::kVoter), {0, false});
  ASSERT_TRUE(begun.status) << begun.status.to_string();
  EXPECT_EQ(begun.state, OperationState::kRunning);
  cluster_.kill(cluster_.group(0).leader.node().value);
  cluster_.run_for(5 * env::kSecond);
  ASSERT_TRUE(cluster_.start(5));
  const uint64_t witness = cluster_.node(2).up ? 2 : 3;
  EXPECT_TRUE(cluster_.run_until([&] {
    const registry::OperationRecord* operation =
        cluster_.view(witness).operations().find(begun.operation);
    return operation && operation->state == OperationState::kDone;
  }));
  EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 2, 3, 5));
}

TEST_F(ChangeRequestsTest, CancelledChange_LeavesTheGroupAsItWas) {
  cluster_of(4);
  cluster_.kill(4);
  const ChangeResult begun = cluster_.change(1, give(7, 4, Place::kVoter), {env::kSecond, false});
  EXPECT_EQ(begun.state, OperationState::kRunning);
  const ChangeResult against = cluster_.change(1, give(7, 4, Place::kNone), kPatient);
  EXPECT_EQ(against.reason, "change_in_progress");
  EXPECT_EQ(against.operation, begun.operation);
  ASSERT_TRUE(cluster_.change(2, registry::CancelOperation{begun.operation}).status);
  EXPECT_TRUE(cluster_.run_until([&] {
    return cluster_.learners(7).empty() && cluster_.view(1).group(GroupId(7))->members.size() == 3;
  }));
  EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 2, 3));
}

TEST_F(ChangeRequestsTest, DrainedNode_LeadsNothingUntilItIsUndrained) {
  cluster_of(3);
  cluster_.elect(7, 2);
  cluster_.elect(0, 2);
  const ChangeResult result = cluster_.change(1, registry::DrainNode{NodeId(2)}, kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  EXPECT_EQ(result.state, OperationState::kDone);
  for (const uint64_t group : {0, 1, 7}) EXPECT_NE(cluster_.group(group).leader.node(), NodeId(2));
  cluster_.elect(7, 2);
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.group(7).leader.node() != NodeId(2); }));
  ASSERT_TRUE(cluster_.change(1, registry::DrainNode{NodeId(2), false}).status);
  cluster_.run_for(2 * env::kSecond);
  cluster_.elect(7, 2);
  cluster_.run_for(5 * env::kSecond);
  EXPECT_EQ(cluster_.group(7).leader.node(), NodeId(2));
}

TEST_F(ChangeRequestsTest, DrainOfADeadNode_Ends) {
  cluster_of(3);
  cluster_.kill(3);
  const ChangeResult result = cluster_.change(1, registry::DrainNode{NodeId(3)}, kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  EXPECT_EQ(result.state, OperationState::kDone);
}

TEST_F(ChangeRequestsTest, RemovedDeadNode_IsReplacedInItsGroups) {
  cluster_of(4);
  cluster_.kill(3);
  const ChangeResult result = cluster_.change(1, registry::RemoveNode{NodeId(3), {}}, kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  EXPECT_EQ(result.state, OperationState::kDone);
  EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 2, 4));
  EXPECT_EQ(cluster_.view(1).node(NodeId(3)), nullptr);
}

TEST_F(ChangeRequestsTest, NodeThatIsAskedToRemoveItself_Answers) {
  cluster_of(4);
  const ChangeResult result = cluster_.change(3, registry::RemoveNode{NodeId(3), {}}, kPatient);
  ASSERT_TRUE(result.status) << result.status.to_string();
  EXPECT_EQ(result.state, OperationState::kDone);
  EXPECT_EQ(cluster_.node(3).removed, 1);
  EXPECT_THAT(cluster_.voters(7), ElementsAre(1, 2, 4));
}

}  // namespace
}  // namespace multiraft::cluster
