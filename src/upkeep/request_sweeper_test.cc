#include "upkeep/request_sweeper.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/cluster_version.h"
#include "base/small_limits.h"
#include "host/testing/sim_hosts.h"
#include "kv/command.h"
#include "kv/reader_of.h"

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
          hosts_.host(i), hosts_.machine(i).clock(), [this] { return cluster_version_; }));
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
      oldest = *kv::reader_of(*permit.state_machine)->oldest_request();
    });
    EXPECT_TRUE(hosts_.until([&] { return oldest.has_value(); }));
    return oldest != kv::WallTime();
  }
  LogIndex last_index() { return hosts_.status(0).last_index; }

  SmallLimits small_{[](std::string_view name, size_t usual, size_t) -> size_t {
    if (name == "retention milliseconds") return kRetentionNs / env::kMillisecond;
    return name == "swept idempotency keys" ? 2 : usual;
  }};
  uint64_t cluster_version_ = version_of(Feature::kIdleForgetting);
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

TEST_F(RequestSweeperTest, OlderClusterVersion_WaitsForTheUpgrade) {
  --cluster_version_;
  hosts_.pass(2 * kRetentionNs);
  EXPECT_TRUE(remembers(0));
  ++cluster_version_;
  hosts_.pass(kRetentionNs / 4 + 2 * env::kSecond);
  EXPECT_FALSE(remembers(0));
}

}  // namespace
}  // namespace multiraft::upkeep
