#include "cluster/common/node_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/testing/fake_cluster.h"

namespace multiraft::cluster {
namespace {

using namespace testing;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// Four nodes, of which node 3 has a full disk and replicas of the groups 7 and 8.
class NodeFilesTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (uint64_t id = 1; id <= 4; ++id) {
      cluster_.node(id).versions = {1, 2};
      ASSERT_TRUE(cluster_.start(id, StartOptions{id == 1 ? 0U : 1U}));
      cluster_.run_for(5 * env::kSecond);
    }
    ASSERT_TRUE(cluster_.create_group(1, 7, {1, 2, 3}));
    ASSERT_TRUE(cluster_.create_group(1, 8, {1, 2, 3}));
    cluster_.run_for(env::kSecond);
    full_.env->disk().set_space_limit(0);
  }
  void TearDown() override { EXPECT_THAT(cluster_.violations(), IsEmpty()); }

  void remove_from(uint64_t group) {
    ASSERT_TRUE(cluster_.remove_member(1, group, 3));
    cluster_.run_for(5 * env::kSecond);
  }

  FakeCluster cluster_;
  FakeNode& full_ = cluster_.node(3);
};

TEST_F(NodeFilesTest, RemovedReplicas_AreKeptUntilTheirSerialsAreRecorded) {
  // The serial of group 7 is the lower one, so the unwritten floor already covers it.
  remove_from(8);
  remove_from(7);
  ASSERT_FALSE(full_.fatal.has_value()) << full_.fatal->message();
  EXPECT_THAT(full_.lines, Contains(HasSubstr("Free some disk space")).Times(1));
  EXPECT_TRUE(cluster_.hosts(3, 7));
  EXPECT_TRUE(cluster_.hosts(3, 8));
  full_.env->disk().set_space_limit(std::nullopt);
  EXPECT_TRUE(cluster_.run_until([&] { return !cluster_.hosts(3, 7) && !cluster_.hosts(3, 8); }));
}

TEST_F(NodeFilesTest, NodeThatWasRemovedFromTheCluster_DoesNotWaitForSpace) {
  ASSERT_TRUE(cluster_.propose(1, registry::RemoveNode{NodeId(3), {}}).status());
  ASSERT_TRUE(cluster_.run_until([&] { return full_.fatal.has_value(); }, 120 * env::kSecond));
  EXPECT_EQ(full_.fatal->code(), StatusCode::kNoSpace);
}

TEST_F(NodeFilesTest, DiskThatFails_EndsTheNode) {
  full_.env->disk().set_space_limit(std::nullopt);
  full_.env->disk().fail_sync(1);
  remove_from(7);
  ASSERT_TRUE(full_.fatal.has_value());
  EXPECT_EQ(full_.fatal->code(), StatusCode::kIoError);
}

}  // namespace
}  // namespace multiraft::cluster
