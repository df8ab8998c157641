#include "cluster/members/former_leader.h"

#include <gtest/gtest.h>

#include "cluster/testing/fake_cluster.h"
#include "cluster/testing/fake_host.h"

namespace multiraft::cluster {
namespace {

constexpr GroupId kGroup{1};

// The survivor, node 1, is down, so that whatever happens is the work of the former members.
void recover_beside_former_members(int64_t takeover_ns) {
  testing::FakeCluster cluster;
  for (uint64_t id = 1; id <= 3; ++id) {
    cluster.node(id).versions = {1, 2};
    ASSERT_TRUE(cluster.start(id, testing::StartOptions{id == 1 ? 0u : 1u}));
    ASSERT_TRUE(cluster.run_until([&] { return cluster.voters(1).size() == id; }));
  }
  ASSERT_TRUE(cluster.run_until([&] { return cluster.voters(0).size() == 3; }));
  cluster.run_for(env::kSecond);
  const auto on_node_1 = [&] {
    return cluster.view(2).group(kGroup)->member_on(NodeId(1))->replica;
  };
  cluster.kill(1);
  cluster.run_for(5 * env::kSecond);
  cluster.before_change = [](GroupId group, const raft::ConfChange&) {
    EXPECT_NE(group, kGroup) << "new replicas would receive the former history";
  };
  ASSERT_EQ(cluster.propose(2, registry::RecoverGroups{{{kGroup, on_node_1()}}}).code,
            registry::RegistryCode::kOk);
  cluster.run_for(takeover_ns);

  // Without space to note it, nodes 2 and 3 cannot destroy their former replicas yet.
  for (const uint64_t id : {2u, 3u}) cluster.node(id).env->disk().set_space_limit(0);
  const ReplicaId successor = on_node_1();
  ASSERT_EQ(cluster.propose(2, registry::MemberConfirmed{kGroup, successor, true}).code,
            registry::RegistryCode::kOk);
  cluster.run_for(5 * env::kSecond);
  ASSERT_LT(cluster.node(2).log.at(kGroup).replica.serial(), successor.serial());
  EXPECT_EQ(on_node_1(), successor) << "the only copy of the data would be deleted";
}

TEST(FormerLeader, WithAQuorumOfLostMembers_LeavesTheRecoveredGroupAlone) {
  recover_beside_former_members(0);
  recover_beside_former_members(5 * env::kSecond);
}

}  // namespace
}  // namespace multiraft::cluster
