#include "cluster/ranges/range_keeper.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/range_groups.h"
#include "cluster/testing/fake_cluster.h"
#include "kv/command.h"

namespace multiraft::cluster {
namespace {

using namespace testing;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr uint64_t kRange = kFirstRangeGroup.value;

class RangeKeeperTest : public ::testing::Test {
 protected:
  void TearDown() override { EXPECT_THAT(cluster_.violations(), IsEmpty()); }

  void start(uint64_t id, VersionRange versions = {1, 2}) {
    cluster_.node(id).versions = versions;
    ASSERT_TRUE(cluster_.start(id, StartOptions{id == 1 ? 0u : 1u}));
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.ready(id); })) << "node " << id;
  }
  bool settles(std::vector<uint64_t> voters) {
    return cluster_.run_until([&] { return cluster_.voters(kRange) == voters; });
  }
  std::vector<std::string> commands() {
    std::vector<std::string> list;
    for (const FakeGroup::Entry& entry : cluster_.group(kRange).entries) {
      if (!entry.conf) list.emplace_back(entry.command.view());
    }
    return list;
  }

  FakeCluster cluster_;
};

TEST_F(RangeKeeperTest, NewCluster_HasARangeThatGrowsToThreeReplicas) {
  start(1);
  ASSERT_TRUE(settles({1}));
  start(2);
  ASSERT_TRUE(settles({1, 2}));
  start(3);
  ASSERT_TRUE(settles({1, 2, 3}));
  start(4);
  cluster_.run_for(5 * env::kSecond);
  EXPECT_THAT(cluster_.voters(kRange), ElementsAre(1, 2, 3));
}

TEST_F(RangeKeeperTest, Leader_ClaimsAllKeys) {
  start(1);
  const std::string claim(kv::encode_claim("", "").view());
  EXPECT_TRUE(cluster_.run_until([&] { return !commands().empty(); }));
  EXPECT_THAT(commands(), Contains(claim));
}

TEST_F(RangeKeeperTest, ClusterOfAnOlderVersion_GetsItsRangeWithTheLastUpgrade) {
  start(1, {1, 1});
  start(2, {1, 2});
  cluster_.run_for(5 * env::kSecond);
  EXPECT_EQ(cluster_.view(1).ranges().size(), 0u);
  cluster_.stop(1);
  cluster_.node(1).versions = {1, 2};
  ASSERT_TRUE(cluster_.start(1));
  EXPECT_TRUE(settles({1, 2}));
}

TEST_F(RangeKeeperTest, ClusterOfOtherStateMachines_HasNoRanges) {
  ASSERT_TRUE(cluster_.start(1, StartOptions{.has_keyspace = false}));
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.ready(1); }));
  cluster_.run_for(5 * env::kSecond);
  EXPECT_EQ(cluster_.view(1).ranges().size(), 0u);
}

TEST_F(RangeKeeperTest, NodeThatLeaves_IsReplaced) {
  for (uint64_t id = 1; id <= 4; ++id) start(id);
  ASSERT_TRUE(settles({1, 2, 3}));
  EXPECT_TRUE(cluster_.remove_member(1, 1, 3));
  EXPECT_TRUE(settles({1, 2, 4}));
  EXPECT_TRUE(cluster_.run_until([&] { return cluster_.node(3).removed > 0; }));
}

}  // namespace
}  // namespace multiraft::cluster
