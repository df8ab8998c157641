// The rules of multiraft/client.h against scripted servers on a simulated network.

#include "client/caller.h"

#include <gtest/gtest.h>

#include "client/problem.h"
#include "client/testing/scripted_server.h"

namespace multiraft::client::testing {
namespace {

using CallerTest = CallerFixture;

TEST_F(CallerTest, Request_ArrivesAsGiven) {
  ScriptedServer& server = serve("a", {answer(204, "", "ETag: \"7\"\r\n")});
  connect_to({"a"});
  Request request = put();
  request.fields.push_back({"If-Match", "\"6\"\r\nForged: yes"});
  const auto response = call(std::move(request));
  ASSERT_TRUE(response) << response.status().to_string();
  EXPECT_EQ(response->status, 204);
  EXPECT_EQ(response->field("etag"), "\"7\"");
  EXPECT_EQ(response->endpoint, "a:9090");
  const std::string& sent = server.requests.at(0);
  EXPECT_EQ(sent,
            "PUT /v1/groups/1/kv/k HTTP/1.1\r\nHost: a:9090\r\nIf-Match: \"6\"??Forged: yes\r\n"
            "X-Request-Id: " +
                field_in(sent, "X-Request-Id") +
                "\r\nMultiraft-Timeout: 14499\r\nAccept-Encoding: identity\r\n"
                "Content-Length: 1\r\n\r\nv");
}

TEST_F(CallerTest, NobodyListens_NextEndpointIsAsked_AndFirstTheNextTime) {
  ScriptedServer& server = serve("b", {answer(200, "x")});
  connect_to({"a", "b"});
  EXPECT_EQ(call(put())->endpoint, "b:9090");
  EXPECT_EQ(call(get())->endpoint, "b:9090");
  EXPECT_EQ(server.connections, 1u) << "the connection is kept";
}

TEST_F(CallerTest, NobodyAnswers_EachIsNamed) {
  connect_to({"a", "b"});
  const auto response = call(put());
  EXPECT_EQ(response.status().code(), StatusCode::kUnavailable);
  EXPECT_NE(response.status().message().find("a:9090"), std::string::npos);
  EXPECT_NE(response.status().message().find("b:9090"), std::string::npos);
}

TEST_F(CallerTest, WriteWithoutAnAnswer_IsUnknown_AndNotRepeated) {
  ScriptedServer& first = serve("a", {ScriptedServer::kBreak});
  ScriptedServer& second = serve("b", {answer(204)});
  connect_to({"a", "b"});
  EXPECT_EQ(call(put()).status().code(), StatusCode::kUnknownOutcome);
  EXPECT_EQ(first.requests.size(), 1u);
  EXPECT_EQ(second.requests.size(), 0u);
}

TEST_F(CallerTest, WriteWithAnIdempotencyKey_IsRepeated) {
  serve("a", {ScriptedServer::kBreak});
  ScriptedServer& second = serve("b", {answer(204)});
  connect_to({"a", "b"});
  Request request = put();
  request.fields.push_back({"Idempotency-Key", "once"});
  EXPECT_EQ(call(std::move(request))->status, 204);
  EXPECT_EQ(second.requests.size(), 1u);
}

TEST_F(CallerTest, TimeOfTheFirstAttempt_IsTheClusters_AndIsFixedOnceAnAttemptIsInDoubt) {
  ScriptedServer& first = serve("a", {problem(503), ScriptedServer::kSilence});
  ScriptedServer& second = serve("b", {problem(503), answer(204)});
  first.probe_fields = "Multiraft-Time: 7000000\r\n";
  connect_to({"a", "b"});
  EXPECT_EQ(call(put_once())->status, 204);
  ASSERT_EQ(first.requests.size(), 2u);
  const uint64_t refused = std::stoull(field_in(first.requests[0], "Idempotency-Time"));
  const std::string in_doubt = field_in(first.requests[1], "Idempotency-Time");
  EXPECT_EQ(refused, 7'000'000u);
  EXPECT_GT(std::stoull(in_doubt), refused);
  EXPECT_EQ(field_in(second.requests.back(), "Idempotency-Time"), in_doubt);
  const size_t probes = first.probes + second.probes;
  EXPECT_EQ(call(put_once())->status, 204);
  EXPECT_EQ(first.probes + second.probes, probes);
}

TEST_F(CallerTest, IdempotencyKey_IsAddedOnlyIfTheClusterOffersItsTime) {
  ScriptedServer& server = serve("a", {answer(204)});
  Request request = put();
  request.adds_idempotency_key = true;
  for (const char* fields : {"", "Multiraft-Time: 7000000\r\n"}) {
    server.probe_fields = fields;
    connect_to({"a"});
    EXPECT_EQ(call(request)->status, 204);
  }
  EXPECT_EQ(call(request)->status, 204);
  EXPECT_EQ(server.requests[0].find("Idempotency"), std::string::npos);
  EXPECT_NE(field_in(server.requests[1], "Idempotency-Key"), "");
  EXPECT_NE(field_in(server.requests[1], "Idempotency-Key"),
            field_in(server.requests[2], "Idempotency-Key"));
}

TEST_F(CallerTest, ReadWithoutAnAnswer_IsRepeatedElsewhere) {
  serve("a", {ScriptedServer::kBreak});
  serve("b", {answer(200, "x")});
  connect_to({"a", "b"});
  EXPECT_EQ(call(get())->body, "x");
}

TEST_F(CallerTest, SilentServer_TimesOut) {
  serve("a", {ScriptedServer::kSilence});
  connect_to({"a"});
  const env::MonotonicTime start = env_.clock().now();
  EXPECT_EQ(call(put()).status().code(), StatusCode::kUnknownOutcome);
  EXPECT_GE(env_.clock().now() - start, Caller::Times().call_ns);
}

TEST_F(CallerTest, OnlyEndpointFails_RepeatableRequestIsRetriedOnANewConnection) {
  int hosts = 0;
  for (const std::string& failure :
       {std::string(ScriptedServer::kSilence), std::string(ScriptedServer::kBreak), answer(502)}) {
    for (const Request& request : {get(), put_once()}) {
      const std::string host = "proxy" + std::to_string(++hosts);
      ScriptedServer& proxy = serve(host, {failure, failure, answer(200, "x")});
      proxy.probe_fields = "Multiraft-Time: 7000000\r\n";
      connect_to({host});
      const auto response = call(request);
      ASSERT_TRUE(response) << response.status().to_string();
      EXPECT_EQ(response->body, "x");
      ASSERT_EQ(proxy.requests.size(), 3u);
      for (const char* name : {"idempotency-key", "Idempotency-Time"}) {
        EXPECT_EQ(field_in(proxy.requests[0], name), field_in(proxy.requests[2], name));
      }
    }
  }
}

TEST_F(CallerTest, OnlyEndpointFails_WriteIsNotRetriedIfTheClusterOffersNoTime) {
  int hosts = 0;
  for (const std::string& failure :
       {std::string(ScriptedServer::kSilence), std::string(ScriptedServer::kBreak), answer(502)}) {
    const std::string host = "proxy" + std::to_string(++hosts);
    const ScriptedServer& proxy = serve(host, {failure, answer(204)});
    connect_to({host});
    EXPECT_EQ(call(put_once()).status().code(), StatusCode::kUnknownOutcome) << host;
    EXPECT_EQ(proxy.requests.size(), 1u) << host;
  }
}

TEST_F(CallerTest, OnlyEndpointIsSlow_FirstAttemptStillCounts) {
  serve("a", {answer(200, "x")}).delay_ns = 14 * env::kSecond;
  connect_to({"a"});
  const auto response = call(get());
  ASSERT_TRUE(response) << response.status().to_string();
  EXPECT_EQ(response->body, "x");
}

TEST_F(CallerTest, RefusedConnectionOrBadResponse_FailsAtOnce) {
  serve("ssh", {"SSH-2.0-OpenSSH\r\n\r\n"});
  for (const char* host : {"dead", "ssh"}) {
    connect_to({host});
    const env::MonotonicTime start = env_.clock().now();
    EXPECT_EQ(call(get()).status().code(), StatusCode::kUnavailable);
    EXPECT_LT(env_.clock().now() - start, 3 * env::kSecond) << host;
  }
}

TEST_F(CallerTest, RefusalWhileASlowAttemptIsOpen_IsUnknown) {
  serve("a", {ScriptedServer::kSilence, problem(507)}).probe_fields = "Multiraft-Time: 7000000\r\n";
  connect_to({"a"});
  EXPECT_EQ(call(put_once()).status().code(), StatusCode::kUnknownOutcome);
}

TEST_F(CallerTest, WriteInDoubt_NamesItsCauseOnce) {
  serve("a", {answer(502)}).probe_fields = "Multiraft-Time: 7000000\r\n";
  connect_to({"a"});
  const std::string message = call(put_once()).status().message();
  ASSERT_NE(message.find("502"), std::string::npos);
  EXPECT_EQ(message.find("502"), message.rfind("502")) << message;
}

TEST_F(CallerTest, NotAppliedNow_IsTriedAgain_UnlessTheFirstAnswerCounts) {
  ScriptedServer& server = serve("a", {problem(503), problem(429), answer(204)});
  connect_to({"a"});
  EXPECT_EQ(call(put())->status, 204);
  EXPECT_EQ(server.requests.size(), 3u);

  ScriptedServer& other = serve("b", {problem(503)});
  connect_to({"b"});
  Request request = put();
  request.retry = false;
  EXPECT_EQ(call(std::move(request))->status, 503);
  EXPECT_EQ(other.requests.size(), 1u);
}

TEST_F(CallerTest, NeverAppliedInTime_LastAnswerIsReturned) {
  serve("a", {problem(503)});
  connect_to({"a"});
  const auto response = call(put());
  ASSERT_TRUE(response);
  EXPECT_EQ(response->status, 503);
  EXPECT_EQ(problem_code(*response), "why");
}

TEST_F(CallerTest, SlowRefusalsUntilTheDeadline_NameTheirCause) {
  serve("a", {problem(503)}).delay_ns = 6 * env::kSecond;
  connect_to({"a"});
  for (const Request& request : {put(), put_once(), get()}) {
    const auto response = call(request);
    ASSERT_TRUE(response) << response.status().to_string();
    EXPECT_EQ(problem_code(*response), "why");
  }
}

TEST_F(CallerTest, SlowRefusal_LeavesTheRestOfTheTimeToAnotherEndpoint) {
  serve("a", {problem(503)}).delay_ns = 10 * env::kSecond;
  serve("b", {answer(200)});
  connect_to({"a", "b"});
  const auto response = call(put());
  ASSERT_TRUE(response) << response.status().to_string();
  EXPECT_EQ(response->status, 200);
}

TEST_F(CallerTest, Redirect_IsFollowedWithMethodAndBody) {
  serve("a", {answer(307, "", "Location: http://b:9090/elsewhere?x=1\r\n")});
  ScriptedServer& member = serve("b", {answer(204)});
  connect_to({"a"});
  EXPECT_EQ(call(put())->endpoint, "b:9090");
  EXPECT_TRUE(member.requests.at(0).starts_with("PUT /elsewhere?x=1 HTTP/1.1\r\n"));
  EXPECT_TRUE(member.requests.at(0).ends_with("\r\n\r\nv"));
}

TEST_F(CallerTest, RedirectToADeadNode_FirstServerIsAskedAgain) {
  serve("a", {answer(307, "", "Location: http://dead:9090/x\r\n"), answer(204)});
  connect_to({"a"});
  EXPECT_EQ(call(put())->endpoint, "a:9090");
}

TEST_F(CallerTest, RedirectThatCannotBeFollowed_IsReplacedByForwarding) {
  const auto read = [this](std::string target) {
    Request request;
    request.target = std::move(target);
    return call(std::move(request));
  };
  for (const std::string location : {"http://dead:9090/x", "https://b:9090/x"}) {
    const std::string host = location.starts_with("https") ? "tls-proxy" : "proxy";
    ScriptedServer& proxy =
        serve(host, {answer(307, "", "Location: " + location + "\r\n"), answer(200)});
    connect_to({host});
    EXPECT_EQ(read("/v1/groups/7/kv?limit=1")->status, 200);
    EXPECT_EQ(read("/v1/groups/7/members")->status, 200);
    EXPECT_EQ(read("/v1/kv")->status, 200);
    ASSERT_EQ(proxy.requests.size(), 4u);
    EXPECT_TRUE(proxy.requests[1].starts_with("GET /v1/groups/7/kv?limit=1&forward=1 "));
    EXPECT_TRUE(proxy.requests[2].starts_with("GET /v1/groups/7/members?forward=1 "));
    EXPECT_TRUE(proxy.requests[3].starts_with("GET /v1/kv "));
  }
}

TEST_F(CallerTest, RedirectsInACircle_End) {
  serve("a", {answer(307, "", "Location: http://a:9090/x\r\n")});
  connect_to({"a"});
  EXPECT_EQ(call(put()).status().code(), StatusCode::kUnavailable);
}

TEST_F(CallerTest, IdleConnectionThatTheServerClosed_IsNotUsed) {
  ScriptedServer& server = serve("a", {answer(204)});
  connect_to({"a"});
  EXPECT_EQ(call(put())->status, 204);
  server.close_all();
  scheduler_.advance(env::kSecond);
  EXPECT_EQ(call(put())->status, 204);
  EXPECT_EQ(server.connections, 2u);
}

TEST_F(CallerTest, Sink_TakesASuccessfulBody_AndMayEndIt) {
  serve("a", {answer(200, "abc"), answer(404, "no such key"), answer(200, "abc")});
  connect_to({"a"});
  std::string taken;
  const auto take = [&](std::string_view bytes) {
    taken += bytes;
    return true;
  };
  EXPECT_EQ(call(get(), take)->body, "");
  EXPECT_EQ(taken, "abc");
  EXPECT_EQ(call(get(), take)->body, "no such key");
  EXPECT_EQ(taken, "abc");
  EXPECT_TRUE(call(get(), [](std::string_view) { return false; }));
}

TEST_F(CallerTest, WriteThatWasInDoubt_IsUnknown_HoweverItFailsLater) {
  serve("a", {ScriptedServer::kBreak});
  serve("proxy", {answer(502)});
  serve("busy", {problem(503)});
  serve("full", {problem(507)});
  serve("changed", {problem(409)});
  for (const char* first : {"a", "proxy"}) {
    for (const char* second : {"dead", "busy", "full", "changed"}) {
      connect_to({first, second});
      EXPECT_EQ(call(put_once()).status().code(), StatusCode::kUnknownOutcome) << first << second;
    }
  }
}

TEST_F(CallerTest, Doubt_EndsWithAVerdict_OrWithItsCall) {
  serve("a", {ScriptedServer::kBreak});
  serve("b", {problem(412), problem(507)});
  connect_to({"a", "b"});
  EXPECT_EQ(call(put_once())->status, 412);
  EXPECT_EQ(call(put_once())->status, 507);
}

TEST_F(CallerTest, IdempotencyKey_OnARouteThatIgnoresIt_IsNotRepeated) {
  serve("a", {ScriptedServer::kBreak});
  ScriptedServer& second = serve("b", {answer(204)});
  for (const char* target : {"/1", "/v1/batch", "/v1/kv?prefix=a", "/v1/groups/1/members"}) {
    connect_to({"a", "b"});
    Request request = put_once();
    request.target = target;
    EXPECT_EQ(call(std::move(request)).status().code(), StatusCode::kUnknownOutcome) << target;
  }
  EXPECT_TRUE(second.requests.empty());
}

TEST_F(CallerTest, ErrorOfAProxy_LeavesAWriteInDoubt_AndSendsAReadOn) {
  ScriptedServer& proxy = serve("a", {answer(503, R"({"code":"x"})"), answer(502)});
  serve("b", {answer(200, "x")});
  connect_to({"a", "b"});
  EXPECT_EQ(call(put()).status().code(), StatusCode::kUnknownOutcome);
  EXPECT_EQ(proxy.requests.size(), 1u);
  connect_to({"a", "b"});
  EXPECT_EQ(call(get())->body, "x");
  connect_to({"a", "dead"});
  EXPECT_EQ(call(get())->status, 502);
}

TEST_F(CallerTest, NodeWithoutTheGroup_NextEndpointIsAsked) {
  serve("a", {problem(421)});
  serve("b", {answer(204)});
  connect_to({"a", "b"});
  EXPECT_EQ(call(put())->status, 204);
}

TEST_F(CallerTest, EndpointsThatHang_ArePassedOver) {
  ScriptedServer& hung = serve("a", {ScriptedServer::kSilence});
  serve("b", {answer(200, "x")});
  ScriptedServer& other = serve("c", {ScriptedServer::kSilence});
  connect_to({"a", "c", "b"});
  EXPECT_EQ(call(get())->body, "x");
  EXPECT_EQ(call(put())->body, "x");
  EXPECT_EQ(hung.requests.size() + other.requests.size(), 2u);

  connect_to({"a", "b"});
  EXPECT_EQ(call(put()).status().code(), StatusCode::kUnknownOutcome);
  EXPECT_EQ(call(put())->endpoint, "b:9090");
}

TEST_F(CallerTest, StreamThatStops_NextCallAsksAnotherEndpoint) {
  serve("a", {"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc"});
  serve("b", {answer(200, "x")});
  connect_to({"a", "b"});
  const auto take = [](std::string_view) { return true; };
  EXPECT_EQ(call(get(), take).status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(call(get(), take)->endpoint, "b:9090");
}

}  // namespace
}  // namespace multiraft::client::testing
