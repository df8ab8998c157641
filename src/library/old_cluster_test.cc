// Embedded nodes on the directories of a cluster that is below the minimum version for serving.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <thread>

#include "base/cluster_version.h"
#include "base/testing/scratch.h"
#include "library/start_node.h"
#include "library/testing/results.h"
#include "multiraft/key_value_store.h"
#include "multiraft/keyspace.h"

namespace multiraft {
namespace {

class OldClusterTest : public ::testing::Test {
 protected:
  static constexpr GroupId kGroup{1};

  /// Leaves the directories of three stopped nodes.
  void SetUp() override {
    ASSERT_NE(mkdtemp(directory_.data()), nullptr);
    for (const uint64_t id : {1U, 2U, 3U}) {
      ASSERT_TRUE(start(id, {kFirstClusterVersion, kMinimumServingVersion - 1}).wait_ready());
    }
    const GroupId range = value_of(Keyspace(node(1)).ranges()).front().group;
    for (const GroupId group : {GroupId(0), kGroup, range}) {
      ASSERT_TRUE(eventually([&] {
        const auto status = node(1).group_status(group);
        return status && std::ranges::count(status->members, true, &GroupMember::voter) == 3;
      }));
    }
    ASSERT_TRUE(Keyspace(node(1)).put("colour", "blue"));
    ASSERT_TRUE(KeyValueStore(node(1), kGroup).put("shape", "round"));
    nodes_ = {};
  }
  void TearDown() override {
    nodes_ = {};
    std::filesystem::remove_all(directory_);
  }

  template <class Condition>
  static bool eventually(Condition holds) {
    const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!holds()) {
      if (std::chrono::steady_clock::now() > give_up) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return true;
  }

  NodeHost& node(uint64_t id) { return *nodes_.at(id - 1); }
  NodeHost& start(uint64_t id, const VersionRange& versions = kSupportedVersions) {
    Options options{.id = NodeId(id), .state_dir = directory_ + "/" + std::to_string(id)};
    options.keyspace.emplace();
    options.log_segment_bytes = 13 << 20;
    std::string& address = addresses_.at(id - 1);
    if (!address.empty()) options.listen = address;
    if (id != 1) options.join = {addresses_[0]};
    nodes_.at(id - 1) = value_of(library::start_node(std::move(options), nullptr, versions));
    address = node(id).address();
    return node(id);
  }

  static bool awaits_node_3(const Status& status) {
    return status.code() == StatusCode::kUnavailable &&
           status.message().find("cannot rise without node 3.") != std::string::npos;
  }
  void start_without_node_3() {
    start(1);
    start(2);
    for (const uint64_t id : {1U, 2U}) {
      ASSERT_TRUE(eventually([&] { return awaits_node_3(node(id).wait_ready(50)); }));
    }
  }

  void expect_all_data() {
    for (const uint64_t id : {1U, 2U}) ASSERT_TRUE(node(id).wait_ready());
    EXPECT_EQ(value_of(Keyspace(node(2)).get("colour")).value().value, "blue");
    EXPECT_EQ(value_of(KeyValueStore(node(2), kGroup).get("shape")).value().value, "round");
  }

 private:
  std::string directory_ = scratch_directory() / "old_cluster_test_XXXXXX";
  std::array<std::string, 3> addresses_;
  std::array<std::unique_ptr<NodeHost>, 3> nodes_;
};

TEST_F(OldClusterTest, MissingNode_IsNamedByEveryCall_UntilItIsRemoved) {
  ASSERT_NO_FATAL_FAILURE(start_without_node_3());
  Keyspace keys(node(1));
  KeyValueStore group(node(1), kGroup);
  EXPECT_PRED1(awaits_node_3, keys.get("colour").status());
  EXPECT_PRED1(awaits_node_3, keys.put("colour", "red").status());
  EXPECT_PRED1(awaits_node_3, keys.scan(KeySpan()).status());
  EXPECT_PRED1(awaits_node_3, keys.watch(KeySpan()).status());
  EXPECT_PRED1(awaits_node_3, keys.split("m"));
  EXPECT_PRED1(awaits_node_3, group.get("shape", Consistency::kLocal).status());
  EXPECT_PRED1(awaits_node_3, group.put("shape", "square").status());
  EXPECT_PRED1(awaits_node_3, node(1).create_group(GroupId(2), {NodeId(1)}));
  EXPECT_THAT(node(1).nodes(), ::testing::SizeIs(3));

  ASSERT_TRUE(node(1).remove_node(NodeId(3), Force::kYes));
  expect_all_data();
}

TEST_F(OldClusterTest, LastNode_EndsTheWaitOfTheOthers) {
  ASSERT_NO_FATAL_FAILURE(start_without_node_3());
  start(3);
  expect_all_data();
}

}  // namespace
}  // namespace multiraft
