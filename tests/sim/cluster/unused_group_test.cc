// The removal of a node recovers an empty group 1 if half of its voters do not respond. Nobody has
// declared those nodes lost, so they may only be cut off.

#include <gtest/gtest.h>

#include <memory>
#include <optional>

#include "kv/command.h"
#include "kv/reader_of.h"
#include "sim_cluster.h"

namespace multiraft::sim {
namespace {

using registry::kDefaultGroup;

/// The parameter is the seed, and chooses the leader of group 1. Node 1 removes node 4.
class UnusedGroup : public testing::TestWithParam<uint64_t> {
 protected:
  void SetUp() override {
    NodeSettings settings;
    for (uint64_t id = 1; id <= 4; ++id) {
      settings.id = NodeId(id);
      cluster_.add(settings);
      cluster_.start(id);
      settings.join.push_back(settings.id);
      pass(2);
    }
    ASSERT_TRUE(cluster_.wait_members(kDefaultGroup, {1, 2, 3, 4}));
    const ReplicaId leader = record_at(1).member_on(NodeId(2 + GetParam() % 3))->replica;
    cluster_.node(1).host().transfer_leadership(kDefaultGroup, leader);
    pass(1);
  }
  void TearDown() override { EXPECT_EQ(cluster_.violation(), ""); }

  void pass(int64_t seconds) {
    cluster_.wait([] { return false; }, seconds * env::kSecond);
  }

  registry::GroupRecord record_at(uint64_t id) {
    return *cluster_.node(id).controller().view()->group(kDefaultGroup);
  }

  void cut_from_other_half(uint64_t id, bool is_cut = true) {
    const std::string own = SimNode::host_name(NodeId(id));
    for (const NodeId other : {NodeId(3), NodeId(4)}) {
      cluster_.network().set_cut(own, SimNode::host_name(other), is_cut);
      cluster_.network().set_cut(SimNode::host_name(other), own, is_cut);
    }
  }

  void begin_removal(uint64_t through = 1) {
    SimNode& node = cluster_.node(through);
    node.controller().change(registry::RemoveNode{NodeId(4), {}, 0}, {}, node.host().executor(0),
                             [this](const auto& result) { removal_ = result.status; });
  }

  bool accepts_write(uint64_t id) {
    const auto outcome = std::make_shared<std::optional<bool>>();
    host::NodeHost& host = cluster_.node(id).host();
    host.write(kDefaultGroup, kv::encode_put("key", std::to_string(++writes_)), host.executor(0),
               [outcome](const host::WriteResult& result) { *outcome = result.status.is_ok(); });
    EXPECT_TRUE(cluster_.wait([&] { return outcome->has_value(); }));
    return outcome->value_or(false);
  }

  bool has_key(uint64_t id) {
    const auto found = std::make_shared<std::optional<bool>>();
    const auto look = [found](const host::ReadPermit& permit) {
      ASSERT_TRUE(permit.status.is_ok()) << permit.status.to_string();
      *found = kv::reader_of(*permit.state_machine)->get("key")->has_value();
    };
    cluster_.node(id).host().read(kDefaultGroup, host::ReadMode::kLinearizable, look);
    EXPECT_TRUE(cluster_.wait([&] { return found->has_value(); }));
    return found->value_or(false);
  }

  void expect_one_takeover() {
    ASSERT_TRUE(cluster_.wait([&] { return record_at(1).takeover.has_value(); }));
    const ReplicaId successor = record_at(1).takeover->to;
    ASSERT_TRUE(cluster_.wait([&] { return !record_at(1).takeover; }));
    EXPECT_TRUE(record_at(1).member(successor));
    EXPECT_TRUE(accepts_write(successor.node().value));
  }

  std::optional<Status> removal_;
  uint64_t writes_ = 0;
  SimCluster cluster_{GetParam(), /*verbose=*/false};
};

TEST_P(UnusedGroup, WithAMajorityThatTheRemovingNodeCannotReach_IsNotRecovered) {
  const auto founders = record_at(1).founders;
  cut_from_other_half(1);
  begin_removal();
  ASSERT_TRUE(cluster_.wait([&] { return removal_.has_value(); }));
  EXPECT_EQ(removal_->code(), StatusCode::kConflict);
  EXPECT_EQ(record_at(1).founders, founders);
  EXPECT_TRUE(accepts_write(2));
}

TEST_P(UnusedGroup, WhoseRecoveryIsInterrupted_AcceptsNoWriteThatItWouldLose) {
  cut_from_other_half(1);
  cut_from_other_half(2);
  cluster_.node(1).engine().set_stalled(true);  // The takeover cannot finish.
  begin_removal();
  ASSERT_TRUE(cluster_.wait([&] { return record_at(2).takeover.has_value(); }));
  cluster_.stop(1);
  cut_from_other_half(2, false);
  pass(5);
  ASSERT_TRUE(record_at(2).takeover);
  for (uint64_t id = 2; id <= 4; ++id) EXPECT_FALSE(accepts_write(id)) << "node " << id;

  cluster_.stop(2);
  cluster_.start(2);
  pass(5);
  for (uint64_t id = 2; id <= 4; ++id) EXPECT_FALSE(accepts_write(id)) << "node " << id;

  cut_from_other_half(1, false);
  cluster_.start(1);
  ASSERT_TRUE(cluster_.wait_members(kDefaultGroup, {1, 2, 3, 4}));
  EXPECT_TRUE(accepts_write(3));
}

TEST_P(UnusedGroup, UnderConcurrentRemovals_IsRecoveredOnce) {
  cluster_.network().set_delay({env::kMillisecond, 20 * env::kMillisecond});
  cluster_.stop(3);
  cluster_.stop(4);
  pass(3);
  for (uint64_t request = 0; request < 8; ++request) {
    begin_removal(1 + request % 2);
    cluster_.wait([] { return false; }, 10 * env::kMillisecond);
  }
  expect_one_takeover();
}

TEST_P(UnusedGroup, RemovalThatFindsItSealed_WaitsForTheTakeover) {
  cluster_.stop(3);
  cluster_.stop(4);
  pass(3);
  begin_removal(1);
  cluster_.wait([] { return false; }, NodeSettings().election_ns / 2);
  begin_removal(2);
  ASSERT_TRUE(cluster_.wait([&] { return removal_.has_value(); }));
  EXPECT_TRUE(removal_->is_ok()) << removal_->to_string();
}

TEST_P(UnusedGroup, UnderConcurrentRequestsOfOperators_IsRecoveredOnce) {
  cluster_.network().set_delay({env::kMillisecond, 20 * env::kMillisecond});
  cluster_.stop(3);
  cluster_.stop(4);
  pass(3);
  cluster::RecoveryRequest request{{NodeId(3), NodeId(4)}};
  request.wait_ns = 10 * env::kSecond;
  request.resume = true;
  for (const uint64_t id : {1u, 2u}) {
    SimNode& node = cluster_.node(id);
    node.controller().recover_groups(request, node.host().executor(0), [](const auto&) {});
  }
  expect_one_takeover();
}

INSTANTIATE_TEST_SUITE_P(Leaders, UnusedGroup, testing::Values(2, 3, 4));

/// The parameter also chooses the moment at which the removal is interrupted.
class InterruptedRemoval : public UnusedGroup {
 protected:
  void run_until_interruption() {
    const auto view = cluster_.node(1).controller().view();
    const ReplicaId second = view->group(registry::kRegistryGroup)->member_on(NodeId(2))->replica;
    cluster_.node(1).host().transfer_leadership(registry::kRegistryGroup, second);
    pass(1);
    delay_messages_of_node_1(120 * env::kMillisecond);
    cut_from_other_half(1);
    cut_from_other_half(2);
    pass(3);
    begin_removal();
    cluster_.wait([] { return false; }, static_cast<int64_t>(GetParam()) * 100 * env::kMillisecond);
  }

  void expect_whole_group(bool is_written) {
    delay_messages_of_node_1(env::kMillisecond);
    cut_from_other_half(1, false);
    pass(15);
    EXPECT_TRUE(has_key(3) || !is_written);
    for (uint64_t id = 1; id <= 3; ++id) EXPECT_TRUE(accepts_write(id)) << "node " << id;
  }

  void delay_messages_of_node_1(int64_t ns) {
    cluster_.network().set_delay(SimNode::host_name(NodeId(1)), SimNode::host_name(NodeId(2)),
                                 {ns, ns});
  }
};

TEST_P(InterruptedRemoval, WhileTheOtherHalfReturns_LosesNoWrite) {
  run_until_interruption();
  delay_messages_of_node_1(4 * env::kSecond);
  cut_from_other_half(2, false);
  const bool is_written = accepts_write(2);
  pass(5);
  expect_whole_group(is_written);
}

TEST_P(InterruptedRemoval, ByARestartOfBothNodes_LosesNoWrite) {
  run_until_interruption();
  cluster_.stop(1);
  cluster_.stop(2);
  cut_from_other_half(2, false);
  cluster_.start(2);
  pass(3);
  const bool is_written = accepts_write(3);
  cluster_.start(1);
  expect_whole_group(is_written);
}

INSTANTIATE_TEST_SUITE_P(Moments, InterruptedRemoval, testing::Range<uint64_t>(0, 20));

}  // namespace
}  // namespace multiraft::sim
