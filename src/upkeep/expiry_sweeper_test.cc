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

  /// Returns the result, which is the sum.
  std::string add_one(size_t i, const std::string& key) {
    const SimHosts::Write write = hosts_.start_write(
        i, kv::encode_transaction({{}, {{kv::Operation::Kind::kAdd, key, {}, 1, 1}}, {}}));
    if (!hosts_.until([&] { return write->has_value(); })) return "?";
    return std::string(
        kv::decode_outcome((*write)->result, (*write)->index)->results.at(0).value.view());
  }

  /// The manual promises this for a healthy group.
  static constexpr int64_t kLateNsMax = 50 * env::kMillisecond;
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

TEST_F(SweeperTest, CounterOfARateLimit_StartsAgainEverySecond) {
  ASSERT_EQ(add_one(0, "limit"), "1");
  env::MonotonicTime began = hosts_.now();
  for (int windows = 0; windows < 20;) {
    hosts_.pass(3 * env::kMillisecond);
    const bool is_new = add_one(static_cast<size_t>(windows) % SimHosts::kNodes, "limit") == "1";
    ASSERT_LT(hosts_.now() - began, env::kSecond + kLateNsMax) << windows;
    if (!is_new) continue;
    EXPECT_GT(hosts_.now() - began, env::kSecond - kLateNsMax);
    began = hosts_.now();
    ++windows;
  }
}

TEST_F(SweeperTest, HibernatingGroup_IsJustAsPrompt) {
  for (int64_t phase_ms = 0; phase_ms < 500; phase_ms += 70) {
    hosts_.pass(phase_ms * env::kMillisecond);
    ASSERT_TRUE(put(0, "k", 60));
    const env::MonotonicTime expiry = hosts_.now() + 60 * env::kSecond;
    hosts_.pass(59 * env::kSecond);
    ASSERT_EQ(hosts_.stats(0).groups_hibernating, 1U);
    hosts_.pass(expiry + kLateNsMax - hosts_.now());
    EXPECT_EQ(hosts_.get(0, "k"), "(none)") << phase_ms;
  }
}

TEST_F(SweeperTest, StreamOfKeys_SharesEntries_AndNoneIsLate) {
  constexpr int kKeys = 900;
  const env::MonotonicTime first_expiry = hosts_.now() + env::kSecond;
  for (int i = 0; i < kKeys; ++i) {
    (void)hosts_.start_write(0, kv::encode_put(std::to_string(i), "value", {{}, 1, {}}));
    hosts_.pass(env::kMillisecond);
  }
  hosts_.pass(50 * env::kMillisecond);
  const LogIndex written = hosts_.status(0).last_index;
  for (int i = 0; i < kKeys; i += 50) {
    hosts_.pass(first_expiry + i * env::kMillisecond + kLateNsMax - hosts_.now());
    EXPECT_FALSE(there(0, std::to_string(i))) << i;
  }
  hosts_.pass(env::kSecond);
  EXPECT_LE(hosts_.status(0).last_index,
            written + static_cast<uint64_t>(env::kSecond / ExpirySweeper::kPaceNs));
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
