// Frozen nodes, slow requests and slow links, on a simulated network.

#include <gtest/gtest.h>

#include "client/testing/scripted_server.h"

namespace multiraft::client::testing {
namespace {

class HedgeTest : public CallerFixture {
 protected:
  /// A node that offers the cluster's time, and responds after `delay_ns` or at its timeout.
  ScriptedServer& serve_node(const std::string& host, std::vector<std::string> answers,
                             int64_t delay_ns = 0) {
    ScriptedServer& node = serve(host, std::move(answers));
    node.probe_fields = "Multiraft-Time: 7000000\r\n";
    node.heeds_timeout = true;
    node.delay_ns = delay_ns;
    return node;
  }
  static Caller::Times with_timeout(int64_t seconds) { return {.call_ns = seconds * env::kSecond}; }
};

TEST_F(HedgeTest, WriteThatTheNodesReject_IsNotInDoubt_WhateverTheTimeout) {
  for (const char* host : {"a", "b", "c"}) serve_node(host, {problem(503)}, 5 * env::kSecond);
  serve_node("proxy", {problem(503)}, 5 * env::kSecond).fields = "Server: nginx\r\n";
  for (const std::vector<std::string>& hosts :
       {std::vector<std::string>{"a"}, {"a", "b", "c"}, {"a", "dead"}, {"proxy"}}) {
    for (int64_t seconds = 1; seconds <= 20; ++seconds) {
      for (const Request& request : {put(), put_once()}) {
        connect_to(hosts, {}, with_timeout(seconds));
        const auto response = call(request);
        EXPECT_NE(response.status().code(), StatusCode::kUnknownOutcome)
            << hosts.back() << " " << seconds << ": " << response.status().message();
      }
    }
  }
}

TEST_F(HedgeTest, SlowRequest_Succeeds_WithAnyNumberOfEndpoints) {
  for (const char* host : {"a", "b", "c"}) serve_node(host, {answer(200)}, 13 * env::kSecond);
  for (const Request& request : {get(), put_once()}) {
    connect_to({"a", "b", "dead", "c"});
    const auto response = call(request);
    ASSERT_TRUE(response) << response.status().to_string();
    EXPECT_EQ(response->endpoint, "a:9090");
  }
}

TEST_F(HedgeTest, LiveNodeIsAwaited_ButAFrozenOneIsLeft) {
  ScriptedServer& first = serve_node("a", {answer(200)}, 30 * env::kSecond);
  ScriptedServer& second = serve_node("b", {answer(200)});
  connect_to({"a", "b"}, {}, with_timeout(600));
  EXPECT_EQ(call(get())->endpoint, "a:9090");
  EXPECT_EQ(second.connections, 0U);

  first.is_frozen = true;
  EXPECT_EQ(call(get())->endpoint, "b:9090");
  EXPECT_LT(last_call_ms_, 2'100);
  EXPECT_EQ(call(get())->endpoint, "b:9090");
  EXPECT_LT(last_call_ms_, 10);
}

Request span_request(const char* method, const char* target) {
  return {method, target, {}, {}, {}, true, /*adds_idempotency_key=*/true};
}

TEST_F(HedgeTest, NodeThatIsReady_GetsNoSecondCopyOfLongWork) {
  ScriptedServer& first = serve_node("a", {answer(200)}, 14 * env::kSecond);
  ScriptedServer& second = serve_node("b", {answer(200)});
  for (const std::vector<std::string>& hosts : {std::vector<std::string>{"a"}, {"a", "b"}}) {
    for (const Request& request : {span_request("DELETE", "/v1/kv?prefix=a"),
                                   span_request("DELETE", "/v1/groups/1/kv?start=a"),
                                   span_request("GET", "/v1/kv?prefix=a&count_only=true")}) {
      first.requests.clear();
      connect_to(hosts);
      ASSERT_TRUE(call(request));
      scheduler_.advance(20 * env::kSecond);
      EXPECT_EQ(first.requests.size(), 1U) << request.target;
    }
  }
  EXPECT_EQ(second.connections, 0U);
}

TEST_F(HedgeTest, RequestWithExtraTime_IsSentOnce_ButLeavesAFrozenNode) {
  ScriptedServer& first = serve_node("a", {answer(200)}, 50 * env::kSecond);
  ScriptedServer& second = serve_node("b", {answer(200)});
  connect_to({"a", "b"}, {}, with_timeout(15));
  Request request = get();
  request.extra_timeout_ms = 300'000;
  EXPECT_EQ(call(request)->endpoint, "a:9090");
  EXPECT_EQ(second.connections, 0U);

  first.is_frozen = true;
  EXPECT_EQ(call(request)->endpoint, "b:9090");
  EXPECT_LT(last_call_ms_, 15'000);
}

TEST_F(HedgeTest, DeadConnectionToAReadyNode_IsLeftAfterAThirdOfTheTimeout) {
  serve_node("a", {ScriptedServer::kSilence});
  serve_node("b", {answer(200)});
  for (const Request& request : {get(), span_request("DELETE", "/v1/kv?key_base64=YQ"),
                                 span_request("DELETE", "/v1/kv/a/kv?x")}) {
    connect_to({"a", "b"});
    EXPECT_EQ(call(request)->endpoint, "b:9090");
    EXPECT_GE(last_call_ms_, 5'000);
    EXPECT_LT(last_call_ms_, 5'100);
  }
}

TEST_F(HedgeTest, LiveNodeThatIsNotReady_IsLeftAfterASixthOfTheTimeout) {
  serve_node("a", {answer(200)}, 14 * env::kSecond).is_ready = false;
  serve_node("b", {answer(200)});
  connect_to({"a", "b"});
  EXPECT_EQ(call(span_request("DELETE", "/v1/kv?prefix=a"))->endpoint, "b:9090");
  EXPECT_GE(last_call_ms_, 2'500);
  EXPECT_LT(last_call_ms_, 3'600);
}

TEST_F(HedgeTest, NodeThatFreezesDuringARequest_IsLeft) {
  ScriptedServer& first = serve_node("a", {answer(200)}, 100 * env::kSecond);
  first.probes_before_freezing = 8;
  serve_node("b", {answer(200)});
  connect_to({"a", "b"}, {}, with_timeout(600));
  EXPECT_EQ(call(get())->endpoint, "b:9090");
  EXPECT_GT(last_call_ms_, 8'000);
  EXPECT_LT(last_call_ms_, 11'000);
}

TEST_F(HedgeTest, FrozenNodeBehindAProxy_DelaysOnlyOneCallNoticeably) {
  std::vector<std::string> turns;
  for (int round = 0; round < 20; ++round) {
    turns.insert(turns.end(), {ScriptedServer::kSilence, answer(200), answer(200)});
  }
  serve_node("proxy", turns).fields = "Server: nginx\r\n";
  connect_to({"proxy"});
  for (int calls = 0; calls < 40; ++calls) {
    ASSERT_TRUE(call(calls % 3 == 0 ? get() : put_once()));
    EXPECT_LT(last_call_ms_, calls == 0 ? 600 : 20) << calls;
  }
}

TEST_F(HedgeTest, ProxyThatIsAlwaysSlow_SoonGetsEachRequestOnce) {
  ScriptedServer& proxy = serve_node("proxy", {answer(200)}, 1'200 * env::kMillisecond);
  proxy.fields = "Server: nginx\r\n";
  connect_to({"proxy"});
  for (int calls = 0; calls < 8; ++calls) ASSERT_TRUE(call(get()));
  const size_t first_requests = proxy.requests.size();
  for (int calls = 0; calls < 10; ++calls) ASSERT_TRUE(call(get()));
  EXPECT_EQ(proxy.requests.size(), first_requests + 10);
}

TEST_F(HedgeTest, SilentProxy_GetsALimitedNumberOfAttempts) {
  ScriptedServer& proxy = serve_node("proxy", {ScriptedServer::kSilence});
  proxy.fields = "Server: nginx\r\n";
  connect_to({"proxy"}, {}, with_timeout(50));
  EXPECT_EQ(call(get()).status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(proxy.requests.size(), 6U);
}

TEST_F(HedgeTest, UploadThatMakesProgress_IsSentOnce) {
  ScriptedServer& slow = serve_node("a", {answer(204)});
  slow.read_pause_ns = 20 * env::kMillisecond;
  ScriptedServer& second = serve_node("b", {answer(204)});
  connect_to({"a", "b"});
  Request request = put_once();
  request.body.assign(size_t{2} << 20, 'x');
  EXPECT_EQ(call(request)->endpoint, "a:9090");
  EXPECT_GT(last_call_ms_, 10'000);
  EXPECT_EQ(second.connections, 0U);
  EXPECT_TRUE(slow.requests.at(0).ends_with("\r\n\r\n" + request.body));
}

TEST_F(HedgeTest, UploadThatNeverEnds_IsNotInDoubt) {
  serve_node("a", {answer(204)}).read_pause_ns = env::kSecond;
  connect_to({"a"});
  Request request = put();
  request.body.assign(size_t{2} << 20, 'x');
  EXPECT_EQ(call(request).status().code(), StatusCode::kUnavailable);
}

TEST_F(HedgeTest, TwoAttemptsOfAStream_FeedTheSinkOnce) {
  serve("a", {answer(200, "abc")}).delay_ns = 6 * env::kSecond;
  const ScriptedServer& second = serve("b", {answer(200, "def")});
  network_.set_delay("b", "client", {600 * env::kMillisecond, 600 * env::kMillisecond});
  connect_to({"a", "b"});
  std::string taken;
  EXPECT_TRUE(call(get(), [&](std::string_view bytes) {
    taken += bytes;
    return true;
  }));
  scheduler_.advance(10 * env::kSecond);
  EXPECT_EQ(second.requests.size(), 1U);
  EXPECT_TRUE(taken == "abc" || taken == "def") << taken;
}

}  // namespace
}  // namespace multiraft::client::testing
