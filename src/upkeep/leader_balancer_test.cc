#include "upkeep/leader_balancer.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/prng.h"
#include "base/range_groups.h"

namespace multiraft::upkeep {
namespace {

struct Group {
  GroupId id;
  std::vector<uint64_t> nodes;
  uint64_t leader = 0;
};

class LeaderBalancerTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kNodes = 7;

  void add(size_t count, const std::vector<uint64_t>& nodes) {
    while (count-- > 0) groups_.push_back({GroupId(groups_.size() + 1), nodes, nodes.front()});
  }

  std::vector<host::ReplicaStatus> replicas_of(uint64_t self) const {
    const auto replica = [](uint64_t node) { return ReplicaId::make(NodeId(node), 1); };
    std::vector<host::ReplicaStatus> replicas;
    for (const Group& group : groups_) {
      if (std::ranges::count(group.nodes, self) == 0) continue;
      replicas.emplace_back().group = group.id;
      raft::RaftStatus& status = replicas.back().raft;
      status.id = replica(self);
      status.soft_state.leader = replica(group.leader);
      replicas.back().last_index = LogIndex(5'000);
      for (const uint64_t node : group.nodes) {
        status.conf_state.voters.push_back(replica(node));
        if (group.leader != self) continue;
        raft::MemberProgress& member = status.members.emplace_back();
        member.id = replica(node);
        member.state = raft::ProgressState::kReplicate;
        member.recent_active = node != silent_;
        member.match_index = LogIndex(node == lagging_ ? 5 : 4'999);
      }
    }
    return replicas;
  }

  /// All nodes plan at the same moment, again and again. Returns the number of hand-overs.
  size_t settle() {
    const MayLead undrained = [this](GroupId group, NodeId node) {
      return node.value != drained_ && (node.value != leaving_ || group.value > 10);
    };
    size_t moved = 0;
    for (int round = 0; round < 100; ++round) {
      std::vector<HandOver> all;
      for (uint64_t node = 1; node <= kNodes; ++node) {
        const std::vector<HandOver> plan = plan_hand_overs(replicas_of(node), undrained);
        all.insert(all.end(), plan.begin(), plan.end());
      }
      if (all.empty()) return moved;
      for (const HandOver& move : all) {
        std::ranges::find(groups_, move.group, &Group::id)->leader = move.to.node().value;
      }
      moved += all.size();
    }
    ADD_FAILURE() << "the leaders do not come to rest";
    return moved;
  }

  int64_t led_by(uint64_t node) const { return std::ranges::count(groups_, node, &Group::leader); }

  std::vector<Group> groups_;
  uint64_t silent_ = 0, lagging_ = 0, drained_ = 0, leaving_ = 0;
};

TEST_F(LeaderBalancerTest, OneNodeLeadsAll_EachGetsItsShare_WithoutDetours) {
  add(30, {1, 2, 3});
  EXPECT_EQ(settle(), 20u);
  for (uint64_t node = 1; node <= 3; ++node) EXPECT_EQ(led_by(node), 10);
}

TEST_F(LeaderBalancerTest, SilentLaggingOrDrainedNode_GetsNothing) {
  add(40, {1, 2, 3, 4, 5});
  silent_ = 2;
  lagging_ = 3;
  drained_ = 4;
  EXPECT_EQ(settle(), 10u);
  EXPECT_EQ(led_by(5), 10);
}

TEST_F(LeaderBalancerTest, MemberThatLeavesSomeGroups_GetsOnlyOthers) {
  add(40, {1, 2, 3});
  leaving_ = 3;
  settle();
  EXPECT_EQ(std::ranges::count(groups_.begin(), groups_.begin() + 10, 3U, &Group::leader), 0);
  EXPECT_EQ(led_by(3), 10);
}

TEST_F(LeaderBalancerTest, GroupZeroAndRanges_StayWhereTheyAre) {
  add(9, {1, 2, 3});
  for (Group& group : groups_) group.id.value += kFirstRangeGroup.value;
  groups_.front().id = GroupId();
  EXPECT_EQ(settle(), 0u);
}

TEST_F(LeaderBalancerTest, GroupsOnAnyNodes_ComeToRest_RoughlyEven) {
  Prng random(1);
  for (int i = 0; i < 350; ++i) {
    std::vector<uint64_t> nodes = {1, 2, 3, 4, 5, 6, 7};
    while (nodes.size() > 3) std::erase(nodes, 1 + random.below(kNodes));
    add(1, nodes);
  }
  settle();
  for (uint64_t node = 1; node <= kNodes; ++node) EXPECT_LE(std::abs(led_by(node) - 50), 12);
}

}  // namespace
}  // namespace multiraft::upkeep
