// Three nodes with their pacers, exchanges and windows, on one simulated executor.

#include <gtest/gtest.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admission/pace_exchange.h"
#include "admission/testing/callers.h"
#include "admission/write_windows.h"
#include "env/sim/sim_environment.h"

namespace multiraft::admission {
namespace {

class PacingTest : public ::testing::Test {
 protected:
  static constexpr size_t kMiB = limits::kMiB;
  static constexpr uint64_t kRate = 4 * kMiB;
  static constexpr size_t kBatchBytes = 256 * limits::kKiB;
  static constexpr size_t kWaitingBytesMax = 16 * kMiB;
  static constexpr int64_t kCommitNs = 2 * env::kMillisecond;
  static constexpr GroupId kShared{1};     ///< On the first two nodes.
  static constexpr GroupId kElsewhere{2};  ///< On the first and the third.
  static constexpr GroupId kEverywhere{3};
  static constexpr GroupId kDrained{4};  ///< Everywhere, but the third node is drained.
  static constexpr size_t kSlow = 1;

  struct Node {
    Node(PacingTest& test, NodeId id)
        : pacer(test.env_.clock(),
                [](GroupId group) {
                  if (group == kEverywhere) return std::vector{NodeId(1), NodeId(2), NodeId(3)};
                  if (group == kDrained) return std::vector{NodeId(1), NodeId(2), NodeId()};
                  return std::vector{NodeId(1), NodeId(group.value + 1)};
                }),
          windows(*test.executor_, test.env_.clock(), kWaitingBytesMax, &pacer),
          exchange(id, pacer, *test.executor_, test.env_.clock(), test.hooks_of(id)) {}

    WritePacer pacer;
    WriteWindows windows;
    PaceExchange exchange;
    std::optional<PaceExchange::Limit> limit;
    bool is_frozen = false;
  };
  struct Client {
    size_t node = 0;
    Account account;
    GroupId group = kShared;
    size_t bytes = kBatchBytes;
    int64_t pause_ns = 0;  ///< Between a response and the next write. Negative: there is no next.
    size_t started = 0;
    std::vector<StatusCode> errors{};
    int64_t longest_wait_ns = 0;
  };

  PacingTest() {
    for (uint64_t id = 1; id <= 3; ++id) nodes_.emplace_back(*this, NodeId(id));
    for (Node& node : nodes_) executor_->post([&node] { node.exchange.start(); });
  }
  // The executor runs its remaining tasks when it stops, and they use the nodes.
  ~PacingTest() override { executor_->stop(); }

  PaceExchange::Hooks hooks_of(NodeId self) {
    PaceExchange::Hooks hooks;
    hooks.measure = [this, self] { return nodes_[self.value - 1].limit; };
    hooks.peers = [self] {
      std::vector peers{NodeId(1), NodeId(2), NodeId(3)};
      std::erase(peers, self);
      return peers;
    };
    hooks.ask = [this, self](NodeId to, SharedBytes notice, auto done) {
      ++notices_;
      const bool is_lost = nodes_[self.value - 1].is_frozen || nodes_[to.value - 1].is_frozen;
      after(is_lost ? env::kSecond : kCommitNs, [=, this, done = std::move(done)]() mutable {
        if (is_lost) return done(Status(StatusCode::kUnknownOutcome, "no response"));
        done(nodes_[to.value - 1].exchange.serve(self, notice.view()));
      });
    };
    return hooks;
  }
  void after(int64_t ns, Task task) { executor_->run_at(env_.clock().now() + ns, std::move(task)); }

  void slow_down(PaceExchange::Limit limit = {kRate}) {
    nodes_[kSlow].limit = limit;
    env_.advance(2 * PaceExchange::kRoundNs);
  }
  Account account_of(const std::string& user, Deadline deadline = {}) {
    return testing::new_account(tenants_.of_user(user), deadline);
  }
  Client& start(Client client, int in_flight = 2) {
    Client& added = clients_.emplace_back(std::move(client));
    for (int i = 0; i < in_flight; ++i) send(added);
    return added;
  }
  void send(Client& client) {
    WriteWindows& windows = nodes_[client.node].windows;
    auto commit = [this, &client, &windows, sent = env_.clock().now()](const Status& status,
                                                                       WriteWindows::Slot slot) {
      client.longest_wait_ns = std::max(client.longest_wait_ns, env_.clock().now() - sent);
      if (!status) return client.errors.push_back(status.code());
      ++client.started;
      after(kCommitNs, [this, &client, &windows, slot = std::move(slot)]() mutable {
        windows.finish(std::move(slot));
        if (client.pause_ns >= 0) after(client.pause_ns, [this, &client] { send(client); });
      });
    };
    windows.run(client.account, {client.group, client.bytes + kRowCost, client.bytes}, commit);
  }
  /// Lets the shares settle, and then counts the writes of ten seconds.
  void measure() {
    env_.advance(3 * env::kSecond);
    for (Client& client : clients_) client.started = 0;
    env_.advance(10 * env::kSecond);
  }
  /// The part of kRate that the client has used during measure().
  static double share_of(const Client& client) {
    return static_cast<double>(client.started * client.bytes) / (10 * kRate);
  }

  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_ = env_.start_executor("worker");
  Tenants tenants_;
  std::deque<Node> nodes_;
  std::deque<Client> clients_;
  size_t notices_ = 0;
};

TEST_F(PacingTest, EnginesThatKeepUp_CauseNoDelayAndNoMessage) {
  const Client& loader = start({0, account_of("loader")});
  env_.advance(env::kSecond);
  EXPECT_GT(loader.started, 100U);
  EXPECT_EQ(loader.longest_wait_ns, 0);
  EXPECT_EQ(notices_, 0U);
}

TEST_F(PacingTest, Loader_OnAnotherNode_GetsTheRateOfTheSlowMember) {
  slow_down();
  const Client& loader = start({0, account_of("loader")});
  measure();
  EXPECT_NEAR(share_of(loader), 1, 0.05);
  EXPECT_TRUE(loader.errors.empty());
  EXPECT_EQ(nodes_[kSlow].exchange.limit(), kRate);
  EXPECT_EQ(nodes_[0].pacer.slow_nodes(), 1U);
  EXPECT_GT(tenants_.stats().front().paced_writes, 100U);
  EXPECT_GT(tenants_.stats().front().paced_ns, uint64_t{10} * env::kSecond);
}

TEST_F(PacingTest, Loaders_OnAllNodes_ShareTheRateEqually) {
  slow_down();
  start({0, account_of("a")});
  start({0, account_of("b")}, /*in_flight=*/6);
  start({1, account_of("a")}, /*in_flight=*/1);
  start({2, account_of("c")});
  measure();
  for (const Client& loader : clients_) {
    EXPECT_NEAR(share_of(loader), 0.25, 0.02);
    EXPECT_TRUE(loader.errors.empty());
  }
}

TEST_F(PacingTest, LightWriters_BesideALoader_DoNotWait) {
  slow_down();
  const Client& loader = start({0, account_of("loader")}, /*in_flight=*/8);
  const Client& same_tenant = start({0, loader.account, kShared, 100, 7 * env::kMillisecond});
  const Client& other = start({0, account_of("other"), kShared, kBatchBytes, env::kSecond}, 1);
  const Client& elsewhere = start({0, loader.account, kElsewhere, kBatchBytes, 10 * kCommitNs});
  measure();
  EXPECT_EQ(same_tenant.longest_wait_ns, 0);
  EXPECT_EQ(other.longest_wait_ns, 0);
  EXPECT_EQ(elsewhere.longest_wait_ns, 0);
  EXPECT_NEAR(share_of(loader) + share_of(other) + share_of(same_tenant), 1, 0.1);
}

TEST_F(PacingTest, TwoHugeWritesInFlight_AtTheLowestRate_AreNotRefused) {
  slow_down({1});
  const Client& loader = start({0, account_of("loader"), kShared, 4 * kMiB});
  measure();
  EXPECT_EQ(loader.started, 10U);
  EXPECT_TRUE(loader.errors.empty());
}

TEST_F(PacingTest, ThousandLargeWrites_AreRefusedAtOnce_WithBoundedMemory) {
  for (const uint64_t rate : {kRate, 100 * kRate}) {
    slow_down({rate});
    const Client& flood = start({0, account_of("flood"), kShared, kMiB, -1}, 1'000);
    EXPECT_LE(nodes_[0].windows.waiting_bytes(), kWaitingBytesMax);
    env_.advance(env::kMillisecond);
    EXPECT_GT(flood.errors.size(), 950U);
    env_.advance(5 * env::kSecond);
    EXPECT_GE(flood.started, 8U);
    EXPECT_EQ(flood.errors, std::vector(1'000 - flood.started, StatusCode::kOverloaded));
    EXPECT_EQ(nodes_[0].windows.waiting_bytes(), 0U);
  }
}

TEST_F(PacingTest, ClientThatHasGone_FreesItsMemoryAndItsTurns) {
  slow_down();
  const Client& gone = start({0, account_of("loader"), kShared, kMiB, -1}, 8);
  gone.account.end();
  env_.advance(300 * env::kMillisecond);
  EXPECT_EQ(gone.errors, std::vector(7, StatusCode::kCancelled));
  EXPECT_EQ(nodes_[0].windows.waiting_bytes(), 0U);
  EXPECT_EQ(start({0, account_of("loader"), kShared, kMiB, -1}, 1).started, 1U);
}

TEST_F(PacingTest, Write_ThatWouldMissItsDeadline_IsRefusedAtOnce) {
  slow_down();
  start({0, account_of("loader"), kShared, kMiB, -1}, 4);
  const Deadline soon{.at = env_.clock().now() + env::kSecond, .is_firm = true};
  const Client& hurried = start({0, account_of("loader", soon)}, 1);
  env_.advance(env::kMillisecond);
  EXPECT_EQ(hurried.errors, std::vector{StatusCode::kOverloaded});
}

TEST_F(PacingTest, Limit_ThatEnds_ReleasesTheWaitingWrites) {
  slow_down();
  const Client& loader = start({0, account_of("loader"), kShared, kMiB, -1}, 8);
  nodes_[kSlow].limit.reset();
  env_.advance(2 * PaceExchange::kRoundNs);
  EXPECT_EQ(loader.started, 8U);
  EXPECT_EQ(nodes_[kSlow].exchange.limit(), 0U);
  EXPECT_FALSE(nodes_[0].pacer.is_active());
}

TEST_F(PacingTest, SlowNode_ThatFreezes_LosesItsLimit) {
  slow_down();
  nodes_[kSlow].is_frozen = true;
  env_.advance(WritePacer::kNoticeLifetimeNs + 2 * PaceExchange::kRoundNs);
  EXPECT_FALSE(nodes_[0].pacer.is_active());
}

TEST_F(PacingTest, Writer_ThatFreezes_LeavesItsShareToTheOthers) {
  slow_down();
  const Client& loader = start({0, account_of("loader")});
  start({2, account_of("loader")});
  env_.advance(env::kSecond);
  nodes_[2].is_frozen = true;
  clients_.back().pause_ns = -1;
  measure();
  EXPECT_NEAR(share_of(loader), 1, 0.05);
}

TEST_F(PacingTest, SmallWrites_ArePacedUnlessTheNoticeSparesThem) {
  slow_down({kRate, /*spares_small_writes=*/true});
  EXPECT_EQ(start({0, account_of("a"), kShared, 4'096, -1}, 300).started, 300U);
  EXPECT_EQ(start({0, account_of("a"), kShared, kMiB, -1}).started, 1U);
  slow_down();
  EXPECT_LT(start({0, account_of("b"), kShared, 4'096, -1}, 300).started, 110U);
}

TEST_F(PacingTest, SlowMinority_DoesNotDelaySmallWrites) {
  slow_down({1});
  EXPECT_EQ(start({0, account_of("a"), kEverywhere, 4'096, -1}, 300).started, 300U);
}

TEST_F(PacingTest, SlowNode_RemainsAMinority_WhileAnotherIsDrained) {
  nodes_[2].limit = PaceExchange::Limit{1};
  slow_down({1});
  EXPECT_EQ(start({0, account_of("a"), kDrained, 4'096, -1}, 300).started, 300U);
}

TEST_F(PacingTest, SlowMinority_PacesALoader_ButNotToACrawl) {
  slow_down({1});
  const Client& loader = start({0, account_of("loader"), kEverywhere});
  measure();
  EXPECT_NEAR(share_of(loader), 1, 0.05);
}

TEST_F(PacingTest, SlowMinority_RefusesNothing) {
  slow_down({1});
  const Client& burst = start({0, account_of("loader"), kEverywhere, kBatchBytes, -1}, 60);
  env_.advance(3 * env::kSecond);
  EXPECT_EQ(burst.started, 60U);
}

TEST_F(PacingTest, SlowMajority_PacesSmallWrites_AtTheRateOfItsFastestMember) {
  nodes_[2].limit = PaceExchange::Limit{1};
  slow_down();
  const Client& writer = start({0, account_of("a"), kEverywhere, 4'096}, 100);
  measure();
  EXPECT_NEAR(share_of(writer), 1, 0.1);
  EXPECT_TRUE(writer.errors.empty());
}

TEST_F(PacingTest, Stop_RefusesThePacedWrites) {
  slow_down();
  const Client& loader = start({0, account_of("loader"), kShared, kMiB, -1});
  nodes_[0].windows.stop();
  EXPECT_EQ(loader.errors, std::vector{StatusCode::kUnavailable});
}

TEST_F(PacingTest, Notice_HasGoldenBytes) {
  using std::string_literals::operator""s;
  const std::string golden = "\xf6\2\1\0\0\0\0\0\0\1"s;
  EXPECT_EQ(encode(PaceNotice{258, true}), golden);
  EXPECT_EQ(decode_pace_notice(golden + "later field"), (PaceNotice{258, true}));
  PaceExchange& exchange = nodes_[0].exchange;
  EXPECT_FALSE(exchange.serve(NodeId(2), golden.substr(0, 9)).is_ok());
  EXPECT_FALSE(exchange.serve(NodeId(), golden).is_ok());
  EXPECT_EQ(exchange.serve(NodeId(2), golden)->body.view(), std::string(8, '\0'));
}

}  // namespace
}  // namespace multiraft::admission
