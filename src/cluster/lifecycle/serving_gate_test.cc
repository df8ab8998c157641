// A stopped cluster of an old release starts on this binary.

#include "cluster/lifecycle/serving_gate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "cluster/lifecycle/version_hold.h"
#include "cluster/testing/fake_cluster.h"

namespace multiraft::cluster {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

class ServingGateTest : public ::testing::TestWithParam<uint32_t> {
 protected:
  void SetUp() override {
    for (uint64_t id = 1; id <= 3; ++id) {
      cluster_.node(id).versions = {kFirstClusterVersion, GetParam()};
      ASSERT_TRUE(cluster_.start(
          id, testing::StartOptions{.join = id == 1 ? 0U : 1U, .has_keyspace = false}));
      ASSERT_TRUE(cluster_.run_until([&] { return cluster_.ready(id); }));
    }
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.voters(0).size() == 3; }));
    settle();
    for (uint64_t id = 1; id <= 3; ++id) {
      cluster_.kill(id);
      cluster_.node(id).versions = kSupportedVersions;
    }
    for (const uint64_t id : {1U, 2U}) ASSERT_TRUE(cluster_.start(id));
    settle();
  }

  void settle() { cluster_.run_for(20 * env::kSecond); }
  /// Empty if the node serves.
  std::string wait_of(uint64_t id) {
    const auto wait = cluster_.node(id).controller->serving_gate().wait();
    return wait ? wait->text() : "";
  }

  testing::FakeCluster cluster_;
};
INSTANTIATE_TEST_SUITE_P(OldVersions, ServingGateTest,
                         ::testing::Range(kFirstClusterVersion, kMinimumServingVersion));

TEST_P(ServingGateTest, MissingNode_IsNamedOnce_UntilItStarts) {
  const std::string text = wait_of(1);
  EXPECT_THAT(text, HasSubstr("without node 3."));
  EXPECT_THAT(cluster_.node(1).lines, Contains(HasSubstr(text)).Times(1));
  ASSERT_TRUE(cluster_.start(3));
  settle();
  for (uint64_t id = 1; id <= 3; ++id) EXPECT_EQ(wait_of(id), "");
  EXPECT_THAT(cluster_.node(1).lines, Contains(HasSubstr("serving clients")).Times(1));
}

TEST_P(ServingGateTest, DeadNode_CanBeRemoved) {
  const ChangeResult result =
      cluster_.change(2, registry::RemoveNode{NodeId(3), {}}, {.wait_ns = 20 * env::kSecond});
  EXPECT_EQ(result.status, Status::ok());
  EXPECT_EQ(cluster_.view(2).node(NodeId(3)), nullptr);
  settle();
  EXPECT_EQ(wait_of(1), "");
  EXPECT_EQ(cluster_.change(2, registry::RemoveNode{NodeId(3), {}}).status.code(),
            StatusCode::kNotFound);
}

TEST_P(ServingGateTest, NodeThatJoinsMeanwhile_WaitsToo) {
  cluster_.node(4).versions = kSupportedVersions;
  ASSERT_TRUE(cluster_.start(4, testing::StartOptions{.join = 1, .has_keyspace = false}));
  settle();
  EXPECT_THAT(wait_of(4), HasSubstr("without node 3"));
}

TEST_P(ServingGateTest, WithoutALeaderOfTheRegistry_TheNodeFileOrAnotherNodeShowsTheVersion) {
  cluster_.kill(2);
  ASSERT_TRUE(cluster_.start(3));
  settle();
  ASSERT_EQ(cluster_.view(1).cluster_version(), kNewestClusterVersion);
  for (const uint64_t id : {1U, 3U}) cluster_.kill(id);
  cluster_.group(0).elects = false;
  settle();

  ASSERT_TRUE(cluster_.start(2));  // It has missed the rise.
  settle();
  EXPECT_THAT(wait_of(2), Not(""));
  ASSERT_TRUE(cluster_.start(1));
  EXPECT_EQ(wait_of(1), "");
  settle();
  EXPECT_LT(cluster_.view(2).cluster_version(), kMinimumServingVersion);
  EXPECT_EQ(wait_of(2), "");
}

TEST(VersionHold, NewMemberThatReplaysOldVersions_CanRestartAtAnyPoint) {
  constexpr uint32_t kHold = kMinimumServingVersion;
  uint32_t saved = 0;
  for (uint32_t seen = kFirstClusterVersion; seen <= kHold; ++seen) {
    if (must_save_version(kHold, saved, seen)) saved = seen;
    EXPECT_TRUE(check_hold(kHold, saved)) << seen;
  }
  EXPECT_EQ(saved, kHold);
  EXPECT_TRUE(must_save_version(0, 0, kFirstClusterVersion));
}

}  // namespace
}  // namespace multiraft::cluster
