// What the service reports about the cluster. The controller is real, Raft is simulated.

#include "cluster/testing/fake_cluster.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "admission/testing/callers.h"
#include "cluster/testing/fake_host.h"
#include "service/node_service.h"

namespace multiraft::service {
namespace {

using cluster::testing::FakeNode;
using cluster::testing::StartOptions;
using ::testing::HasSubstr;

class NodeServiceClusterTest : public ::testing::Test {
 protected:
  /// Starts the service of this node.
  NodeService& serve(uint64_t id) {
    FakeNode& node = cluster_.node(id);
    context_.node = node.id;
    context_.host = node.host.get();
    context_.controller = node.controller.get();
    context_.clock = &node.env->clock();
    service_ = std::make_unique<NodeService>(context_, node.host->executor(0));
    return *service_;
  }
  /// The answer to `call`.
  template <class T, class Call>
  Reply<T> ask(const Call& call) {
    std::optional<Reply<T>> reply;
    call([&](Reply<T> answer) { reply = std::move(answer); });
    EXPECT_TRUE(cluster_.run_until([&] { return reply.has_value(); }));
    return std::move(*reply);
  }
  /// Starts three nodes with group 7, which node 1 leads.
  void start_three() {
    for (const uint64_t id : {1, 2, 3}) {
      ASSERT_TRUE(cluster_.start(id, id == 1 ? StartOptions{} : StartOptions{1}));
      ASSERT_TRUE(cluster_.run_until([&] { return cluster_.ready(id); }));
    }
    ASSERT_TRUE(cluster_.create_group(1, 7, {1, 2, 3}));
    cluster_.run_for(env::kSecond);
    cluster_.elect(7, 1);
  }

  cluster::testing::FakeCluster cluster_;
  NodeServiceContext context_;
  std::unique_ptr<NodeService> service_;
};

TEST_F(NodeServiceClusterTest, Lists_BeforeTheNodeKnowsTheCluster_SayWhatToDo) {
  ASSERT_TRUE(cluster_.start(2, StartOptions{1}));  // Node 1 is not running yet.
  NodeService& service = serve(2);
  const auto groups =
      ask<GroupPage>([&](auto done) { service.list_groups(GroupId(), 10, std::move(done)); });
  ASSERT_FALSE(groups.is_ok());
  EXPECT_EQ(groups.error().code, StatusCode::kUnavailable);
  EXPECT_THAT(groups.error().detail, HasSubstr("Ask another node"));
  const auto nodes =
      ask<std::vector<NodeInfo>>([&](auto done) { service.list_nodes(std::move(done)); });
  ASSERT_FALSE(nodes.is_ok());
  EXPECT_EQ(nodes.error().code, StatusCode::kUnavailable);
  ASSERT_TRUE(cluster_.start(1, StartOptions{}));
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.ready(2); }));
  EXPECT_EQ(ask<std::vector<NodeInfo>>([&](auto done) { service.list_nodes(std::move(done)); })
                .value()
                .size(),
            2u);
}

TEST_F(NodeServiceClusterTest, UnknownGroup_WhileTheRegistryIsSilent_IsAnsweredSoon) {
  for (const uint64_t id : {1, 2}) {
    ASSERT_TRUE(cluster_.start(id, id == 1 ? StartOptions{} : StartOptions{1}));
    ASSERT_TRUE(cluster_.run_until([&] { return cluster_.ready(id); }));
  }
  NodeService& service = serve(2);
  const auto info = [&] {
    return ask<GroupInfo>([&](auto done) { service.group_info(GroupId(99), std::move(done)); });
  };
  EXPECT_EQ(info().error().code, StatusCode::kNoSuchGroup);
  cluster_.kill(1);
  const env::Clock& clock = cluster_.scheduler().clock();
  const env::MonotonicTime asked = clock.now();
  const auto first = info();
  EXPECT_EQ(first.error().code, StatusCode::kUnavailable);
  EXPECT_LE(clock.now() - asked, GroupFinder::kRegistryPatienceNs);
  context_.registry_silence_ns = [] { return 12 * env::kSecond; };
  const env::MonotonicTime asked_again = clock.now();
  EXPECT_THAT(info().error().detail, HasSubstr("as of 12 s ago"));
  EXPECT_EQ(clock.now(), asked_again) << "at once";
}

TEST_F(NodeServiceClusterTest, Transfer_ToASilentVoter_IsUnknownOnceStarted_AndWaitsOtherwise) {
  start_three();
  NodeService& service = serve(1);
  const auto transfer = [&](auto done) {
    service.transfer_leadership(admission::testing::new_caller(), GroupId(7), NodeId(3),
                                std::move(done));
  };
  cluster_.node(3).connected = false;  // The leader has not noticed it yet.
  EXPECT_EQ(ask<GroupInfo>(transfer).error().code, StatusCode::kUnknownOutcome);
  EXPECT_EQ(ask<GroupInfo>(transfer).error().code, StatusCode::kConflict);
  const auto reply = ask<GroupInfo>([&](auto answer) {
    transfer(std::move(answer));
    cluster_.run_for(100 * env::kMillisecond);
    cluster_.node(3).connected = true;
  });
  ASSERT_TRUE(reply.is_ok()) << reply.error().detail;
  EXPECT_EQ(reply.value().leader, NodeId(3));
}

TEST_F(NodeServiceClusterTest, Members_InAJointChange_IncludeTheOutgoingVoters) {
  start_three();
  for (const uint64_t id : {2, 3}) cluster_.kill(id);  // So that the change cannot end.
  raft::ConfState& conf = cluster_.group(7).conf;
  conf.voters_outgoing = conf.voters;
  conf.voters.pop_back();
  NodeService& service = serve(1);
  const auto reply =
      ask<GroupInfo>([&](auto done) { service.group_info(GroupId(7), std::move(done)); });
  ASSERT_EQ(reply.value().members.size(), 3u);
  EXPECT_TRUE(reply.value().members[2].voter);
}

TEST_F(NodeServiceClusterTest, Command_OfALaterVersionThanTheClusters_IsNotProposed) {
  ASSERT_TRUE(cluster_.start(1, StartOptions{}));
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.ready(1); }));
  const LogIndex before = cluster_.group(1).last();
  NodeService& service = serve(1);
  // A command of an unknown kind, as a newer program would write it.
  const SharedBytes command = SharedBytes::copy_of(std::string("\x01\xee", 2));
  const auto reply = ask<WriteAnswer>([&](auto done) {
    service.write(admission::testing::new_caller(), GroupId(1), command, std::move(done));
  });
  ASSERT_FALSE(reply.is_ok());
  EXPECT_EQ(reply.error().code, StatusCode::kUnsupported);
  EXPECT_THAT(reply.error().detail, HasSubstr("upgrade all nodes first"));
  EXPECT_EQ(cluster_.group(1).last(), before);
}

}  // namespace
}  // namespace multiraft::service
