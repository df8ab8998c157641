#include "upkeep/expiry_sweeper.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>

#include "host/testing/sim_hosts.h"
#include "kv/outcome.h"

namespace multiraft::upkeep {
namespace {

using host::testing::SimHosts;

class SweeperTest : public ::testing::Test {
 protected:
  SweeperTest() {
    for (size_t i = 0; i < SimHosts::kNodes; ++i) start(i);
  }
  ~SweeperTest() override {
    for (size_t i = 0; i < SimHosts::kNodes; ++i) stop(i);
  }
  void start(size_t i) {
    sweepers_[i] = std::make_unique<ExpirySweeper>(NodeId(i + 1), hosts_.host(i), hosts_.engine(i),
                                                   hosts_.machine(i).clock(), nullptr);
  }
  // The simulated threads only run while the test waits.
  void stop(size_t i) { sweepers_[i].reset(); }

  Status put(size_t i, const std::string& key, uint32_t ttl_seconds) {
    const SimHosts::Write write =
        hosts_.start_write(i, kv::encode_put(key, "value", {{}, ttl_seconds, {}}));
    if (!hosts_.until([&] { return write->has_value(); })) return {StatusCode::kInternal, "?"};
    return (*write)->status;
  }
  bool there(size_t i, const std::string& key) {
    return hosts_.get(i, key, host::ReadMode::kLocal) == "value";
  }

  SimHosts hosts_{1};
  std::array<std::unique_ptr<ExpirySweeper>, SimHosts::kNodes> sweepers_;
};

TEST_F(SweeperTest, Key_WrittenThroughAnyNode_GoesInTimeAndNotBefore) {
  for (size_t i = 0; i < SimHosts::kNodes; ++i) {
    const std::string key = "k" + std::to_string(i);
    const env::MonotonicTime before = hosts_.now();
    ASSERT_TRUE(put(i, key, 5));
    const env::MonotonicTime after = hosts_.now();
    hosts_.pass(before + 5 * env::kSecond - hosts_.now() - env::kMillisecond);
    EXPECT_TRUE(there(0, key));
    hosts_.pass(after + 7 * env::kSecond - hosts_.now());
    for (size_t node = 0; node < SimHosts::kNodes; ++node) EXPECT_FALSE(there(node, key)) << node;
  }
}

TEST_F(SweeperTest, ManyKeys_AtOnce_AllGo) {
  for (int i = 0; i < 50; ++i) {
    std::vector<SimHosts::Write> writes;
    for (int j = 0; j < 50; ++j) {
      const std::string key = std::to_string(i) + "." + std::to_string(j);
      writes.push_back(hosts_.start_write(0, kv::encode_put(key, "value", {{}, 60, {}})));
    }
    ASSERT_TRUE(hosts_.until([&] { return writes.back()->has_value(); }));
  }
  ASSERT_TRUE(hosts_.put(0, "stays", "value"));
  hosts_.pass(63 * env::kSecond);
  EXPECT_FALSE(there(0, "0.0"));
  EXPECT_FALSE(there(2, "49.49"));
  EXPECT_TRUE(there(2, "stays"));
}

TEST_F(SweeperTest, LargeValues_GoInSeveralEntries_WithoutAPause) {
  const std::string value(limits::kMiB, 'v');
  for (size_t i = 0; i < SimHosts::kNodes; ++i) stop(i);
  for (int i = 10; i < 22; ++i) {
    const SimHosts::Write write =
        hosts_.start_write(0, kv::encode_put(std::to_string(i), value, {{}, 1, {}}));
    ASSERT_TRUE(hosts_.until([&] { return write->has_value(); }));
  }
  hosts_.pass(2 * env::kSecond);
  const LogIndex last = hosts_.status(0).last_index;
  start(0);
  hosts_.pass(ExpirySweeper::kIntervalNs / 2);
  EXPECT_EQ(hosts_.get(0, "21"), "(none)");
  EXPECT_EQ(hosts_.status(0).last_index, last + 3);
}

TEST_F(SweeperTest, LeaderGone_TheNextOneRemoves) {
  ASSERT_TRUE(put(0, "k", 10));
  stop(0);
  hosts_.crash(0);
  hosts_.pass(9 * env::kSecond);
  EXPECT_TRUE(there(1, "k"));
  hosts_.pass(4 * env::kSecond);
  EXPECT_FALSE(there(1, "k"));
  EXPECT_FALSE(there(2, "k"));
  hosts_.start(0);
  start(0);
  EXPECT_TRUE(hosts_.until([&] { return hosts_.get(0, "k") == "(none)"; }));
}

TEST_F(SweeperTest, NothingExpires_NothingIsProposed) {
  ASSERT_TRUE(hosts_.put(0, "k", "value"));
  const LogIndex last = hosts_.status(0).last_index;
  hosts_.pass(60 * env::kSecond);
  EXPECT_EQ(hosts_.status(0).last_index, last);
}

}  // namespace
}  // namespace multiraft::upkeep
