// The transport's time limits follow the round trip. Whole hosts on simulated machines.

#include <gtest/gtest.h>

#include "host/testing/sim_hosts.h"
#include "nodes/node_table.h"

namespace multiraft::host::testing {
namespace {

/// Node 2 is far from node 0, and both have measured that.
class HostDistanceTest : public ::testing::Test {
 protected:
  static constexpr size_t kFar = 2;

  void set_round_trip(int64_t ns) {
    hosts_.pass(SimHosts::kElectionNs);
    for (const auto& [from, to] : {std::pair<size_t, size_t>{0, kFar}, {kFar, 0}}) {
      hosts_.network().set_delay(SimHosts::name(from), SimHosts::name(to), {ns / 2, ns / 2});
      for (int sample = 0; sample < 2; ++sample) {
        hosts_.host(from).transport().nodes().contacts().note_round_trip(NodeId(to + 1), ns);
      }
    }
  }
  nodes::Contact contact() { return hosts_.host(0).transport().contact(NodeId(kFar + 1)); }
  /// Returns the time until node 0 gives up its connection to a node that receives nothing.
  int64_t silence_endured_ns() {
    const env::MonotonicTime since = hosts_.now();
    hosts_.network().set_cut(SimHosts::name(0), SimHosts::name(kFar), true);
    EXPECT_TRUE(hosts_.put(0, "k", "v"));
    EXPECT_TRUE(hosts_.until([&] { return contact().last_failed > since; }));
    return hosts_.now() - since;
  }

  const transport::TransportOptions fixed_;
  SimHosts hosts_{1};
};

TEST_F(HostDistanceTest, ConnectionThatTakesLongerThanTheFixedLimit_IsMadeAgain) {
  set_round_trip(fixed_.connect_timeout_ns * 6 / 5);
  hosts_.network().break_connections(SimHosts::name(0), SimHosts::name(kFar));
  ASSERT_TRUE(hosts_.until([&] { return !contact().connected; }));
  EXPECT_TRUE(hosts_.until([&] { return contact().connected; }));
}

TEST_F(HostDistanceTest, DistantNode_MayBeSilentForTwoMoreRoundTrips) {
  set_round_trip(env::kSecond);
  const int64_t limit_ns = fixed_.peer_silence_max_ns + 2 * env::kSecond;
  const int64_t endured_ns = silence_endured_ns();
  EXPECT_GT(endured_ns, limit_ns - fixed_.peer_silence_max_ns / 6);
  EXPECT_LT(endured_ns, limit_ns + fixed_.peer_silence_max_ns / 2);
}

}  // namespace
}  // namespace multiraft::host::testing
