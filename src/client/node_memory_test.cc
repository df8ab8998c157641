// What a call makes of the nodes that earlier attempts and calls have left.

#include "client/node_memory.h"

#include <gtest/gtest.h>

#include "client/testing/scripted_server.h"

namespace multiraft::client::testing {
namespace {

class NodeMemoryTest : public CallerFixture {
 protected:
  ScriptedServer& serve_as(int node, const std::string& host, std::vector<std::string> answers) {
    ScriptedServer& server = serve(host, std::move(answers));
    server.fields = "Multiraft-Served-By: " + std::to_string(node) + "\r\n";
    return server;
  }

  /// Replaces the client by one that shares the memory of all earlier ones.
  void start_client(const std::vector<std::string>& hosts) {
    Access access{.endpoints = {}, .nodes = memory_};
    for (const std::string& host : hosts) access.endpoints.push_back({host, kPort});
    caller_ = std::make_unique<Caller>(env_, *executor_, std::move(access), Times{});
  }

  std::string served_by() {
    const Result<Response> response = call(get());
    return response ? response->endpoint : response.status().to_string();
  }

  void wait_seconds(int64_t seconds) {
    const env::MonotonicTime end = env_.clock().now() + seconds * env::kSecond;
    bool has_ended = false;
    executor_->post([&] { executor_->run_at(end, [&] { has_ended = true; }); });
    EXPECT_TRUE(scheduler_.run_until([&] { return has_ended; }, (seconds + 1) * env::kSecond));
  }

  const std::shared_ptr<NodeMemory> memory_ = std::make_shared<NodeMemory>();
};

TEST_F(NodeMemoryTest, Retry_AvoidsTheOtherAddressesOfTheNode) {
  serve_as(1, "a", {problem(503)});
  const ScriptedServer& alias = serve_as(1, "alias", {answer(200), problem(503)});
  serve_as(2, "b", {answer(200)});
  start_client({"alias"});
  EXPECT_EQ(served_by(), "alias:9090");
  start_client({"a", "alias", "b"});
  EXPECT_EQ(served_by(), "b:9090");
  start_client({"alias", "a", "b"});
  EXPECT_EQ(served_by(), "b:9090");
  EXPECT_EQ(alias.requests.size(), 1U);
}

TEST_F(NodeMemoryTest, Proxy_IsNotAvoidedForTheNodeThatItHasReached) {
  serve_as(1, "a", {problem(503)});
  serve_as(1, "proxy", {answer(200)}).fields += "Via: 1.1 balancer\r\n";
  serve_as(2, "b", {answer(200)});
  start_client({"proxy"});
  EXPECT_EQ(served_by(), "proxy:9090");
  start_client({"a", "proxy", "b"});
  EXPECT_EQ(served_by(), "proxy:9090");
}

// envoyproxy/envoy#21142
TEST_F(NodeMemoryTest, NodeThatKeepsStalling_IsTriedEverMoreRarely_AndOnlyBriefly) {
  const ScriptedServer& weak = serve_as(1, "a", {ScriptedServer::kSilence});
  serve_as(2, "b", {answer(200)});
  start_client({"a", "b"});
  EXPECT_EQ(served_by(), "b:9090");
  EXPECT_GE(last_call_ms_, 5'000);
  for (int i = 0; i < 100; ++i) {
    wait_seconds(5);
    start_client({"a", "b"});
    EXPECT_EQ(served_by(), "b:9090");
    EXPECT_LT(last_call_ms_, 600);
  }
  EXPECT_EQ(weak.requests.size(), 5U) << "at first, and after 30, 60, 120 and 240 seconds";
}

TEST_F(NodeMemoryTest, Retry_PrefersANodeThatWasNotLeft) {
  const ScriptedServer& weak = serve_as(1, "a", {ScriptedServer::kSilence});
  serve_as(2, "b", {answer(200), problem(503)});
  serve_as(3, "c", {answer(200)});
  start_client({"a", "b"});
  EXPECT_EQ(served_by(), "b:9090");
  start_client({"b", "a", "c"});
  EXPECT_EQ(served_by(), "c:9090");
  EXPECT_EQ(weak.requests.size(), 1U);
}

TEST_F(NodeMemoryTest, AvoidedNode_IsUsedAndKept_IfNoOtherServes) {
  serve_as(1, "a", {ScriptedServer::kSilence, answer(200)});
  const ScriptedServer& other = serve_as(2, "b", {answer(200), problem(503)});
  start_client({"a", "b"});
  EXPECT_EQ(served_by(), "b:9090");
  EXPECT_EQ(served_by(), "a:9090");
  wait_seconds(5);
  EXPECT_EQ(served_by(), "a:9090");
  EXPECT_EQ(other.requests.size(), 2U);
}

}  // namespace
}  // namespace multiraft::client::testing
