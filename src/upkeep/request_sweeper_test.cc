#include "upkeep/request_sweeper.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/small_limits.h"
#include "host/testing/sim_hosts.h"
#include "kv/command.h"
#include "kv/reader_of.h"
#include "registry/testing/commands.h"
#include "upkeep/request_space.h"

namespace multiraft::upkeep {
namespace {

/// An explicit group on three nodes, which remembers requests for 40 seconds.
class RequestSweeperTest : public ::testing::Test {
 protected:
  using Hosts = host::testing::SimHosts;
  static constexpr int64_t kRetentionNs = 40 * env::kSecond;

  RequestSweeperTest() {
    for (size_t i = 0; i < Hosts::kNodes; ++i) {
      sweepers_.push_back(std::make_unique<RequestSweeper>(
          hosts_.host(i), hosts_.machine(i).clock(), [this] { return cluster_version_; },
          [this] { return is_space_short_; }));
    }
    for (int token = 0; token < 5; ++token) {
      const std::string name = std::to_string(token);
      const Hosts::Write write = hosts_.start_write(0, kv::encode_put("k", "v", {.token = name}));
      EXPECT_TRUE(hosts_.until([&] { return write->has_value(); }));
    }
  }

  bool remembers(size_t node) {
    std::optional<kv::WallTime> oldest;
    hosts_.host(node).inspect(Hosts::kGroup, [&oldest](const host::ReadPermit& permit) {
      oldest = kv::reader_of(*permit.state_machine)->oldest_request()->time;
    });
    EXPECT_TRUE(hosts_.until([&] { return oldest.has_value(); }));
    return oldest != kv::WallTime();
  }
  LogIndex last_index() { return hosts_.status(0).last_index; }

  size_t keys_max_ = 100;
  SmallLimits small_{[this](std::string_view name, size_t usual, size_t) -> size_t {
    if (name == "idempotency keys") return keys_max_;
    if (name == "recent milliseconds") return 500;
    if (name == "long milliseconds") return 2'000;
    if (name == "retention milliseconds") return kRetentionNs / env::kMillisecond;
    return name == "swept idempotency keys" ? 2 : usual;
  }};
  uint64_t cluster_version_ = 6U;
  bool is_space_short_ = false;
  Hosts hosts_{1};
  std::vector<std::unique_ptr<RequestSweeper>> sweepers_;
};

TEST_F(RequestSweeperTest, IdleGroup_ForgetsInSmallStepsAndThenWritesNothing) {
  const LogIndex written = last_index();
  hosts_.pass(kRetentionNs - env::kSecond);
  EXPECT_TRUE(remembers(0));
  EXPECT_EQ(last_index(), written);
  hosts_.pass(kRetentionNs / 4 + 4 * env::kSecond);
  for (size_t i = 0; i < Hosts::kNodes; ++i) EXPECT_FALSE(remembers(i)) << i;
  EXPECT_EQ(last_index(), written + 3);
  hosts_.pass(3 * kRetentionNs);
  EXPECT_EQ(last_index(), written + 3);
}

TEST_F(RequestSweeperTest, Burst_IsForgottenEarly_IfANodeIsShortOfSpace) {
  hosts_.pass(kRetentionNs / 4 - hosts_.machine(0).clock().wall_ns() % (kRetentionNs / 4));
  hosts_.pass(2 * env::kSecond);
  keys_max_ = 3;
  const LogIndex written = last_index();
  hosts_.pass(3 * env::kSecond);
  EXPECT_EQ(last_index(), written);
  is_space_short_ = true;
  hosts_.pass(3 * env::kSecond);
  EXPECT_EQ(last_index(), written + 1);
  EXPECT_TRUE(remembers(0));
}

TEST_F(RequestSweeperTest, OlderClusterVersion_WaitsForTheUpgrade) {
  --cluster_version_;
  hosts_.pass(2 * kRetentionNs);
  EXPECT_TRUE(remembers(0));
  ++cluster_version_;
  hosts_.pass(kRetentionNs / 4 + 2 * env::kSecond);
  EXPECT_FALSE(remembers(0));
}

TEST(RequestSpace, NodeOverItsLimit_ShortensOnlyItsGroups_OnEveryNode_UntilItHasSpace) {
  registry::testing::Applied apply;
  apply(registry::testing::bootstrap());
  for (uint64_t node = 2; node <= 3; ++node) apply(registry::testing::join(node));
  apply(registry::testing::create(2, {1, 2}));
  apply(registry::testing::create(3, {1, 3}));
  nodes::ReportTable reports;
  RequestSpace first;
  RequestSpace third;
  const auto is_short_with = [&](uint64_t bytes, uint64_t engine_max, uint64_t disk_max) {
    third.update(NodeId(3), {.surplus_bytes = bytes, .surplus_bytes_max = engine_max}, disk_max,
                 apply.view(), reports);
    nodes::SelfReport report;
    third.describe(report);
    reports.put(NodeId(3), {*nodes::decode_self_report(nodes::encode(report))});
    first.update(NodeId(1), {}, 0, apply.view(), reports);
    EXPECT_FALSE(first.has_short_member(apply.view(), GroupId(2)));
    EXPECT_EQ(first.has_short_member(apply.view(), GroupId(3)), first.is_any_node_short());
    EXPECT_EQ(third.has_short_member(apply.view(), GroupId(3)), first.is_any_node_short());
    return first.is_any_node_short();
  };
  EXPECT_TRUE(is_short_with(101, 100, 200));
  EXPECT_TRUE(is_short_with(101, 200, 100));
  EXPECT_FALSE(is_short_with(100, 100, 100));
}

}  // namespace
}  // namespace multiraft::upkeep
