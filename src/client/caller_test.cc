// The rules of multiraft/client.h against scripted servers on a simulated network.

#include "client/caller.h"

#include <gtest/gtest.h>

#include <map>
#include <optional>
#include <vector>

#include "client/problem.h"
#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"

namespace multiraft::client {
namespace {

constexpr uint16_t kPort = 9090;

std::string answer(int status, const std::string& body = "", const std::string& fields = "") {
  return "HTTP/1.1 " + std::to_string(status) + " Text\r\n" + fields +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

/// A refusal as a node sends it.
std::string problem(int status, const std::string& outcome = "not_applied") {
  return answer(status, R"({"code":"why","outcome":")" + outcome + "\"}",
                "Content-Type: application/problem+json\r\n");
}

/// Answers the n-th request with the n-th answer, and all further ones with the last answer.
class ScriptedServer {
 public:
  /// Special answers: close the connection, or send nothing.
  static constexpr const char* kBreak = "break";
  static constexpr const char* kSilence = "silence";

  ScriptedServer(env::SimScheduler& scheduler, env::SimNetwork& network, const std::string& host,
                 std::vector<std::string> answers)
      : env_(scheduler, std::make_unique<env::SimFileSystem>(), 1, network.attach(host)),
        executor_(env_.start_executor("server")),
        answers_(std::move(answers)) {
    auto listener = env_.network().listen(*executor_, {"", kPort}, [this](auto stream) {
      ++connections;
      const size_t id = next_++;
      streams_[id].stream = std::move(stream);
      read(id);
    });
    listener_ = std::move(*listener);
  }

  void close_all() { streams_.clear(); }

  std::vector<std::string> requests;
  size_t probes = 0;         ///< GET /livez, which is not among `requests`.
  std::string probe_fields;  ///< Of the response to it.
  size_t connections = 0;
  int64_t delay_ns = 0;  ///< Before each answer.

 private:
  struct Peer {
    std::unique_ptr<env::Stream> stream;
    std::string received;
    std::string sent;
    std::vector<char> buffer = std::vector<char>(4096);
  };

  void read(size_t id) {
    Peer& peer = streams_[id];
    peer.stream->read_some(peer.buffer, [this, id](Result<size_t> n) {
      if (!n || *n == 0) {
        streams_.erase(id);
        return;
      }
      Peer& from = streams_[id];
      from.received.append(from.buffer.data(), *n);
      if (!is_whole(from.received)) return read(id);
      if (delay_ns == 0) return reply(id);
      executor_->run_at(env_.clock().now() + delay_ns, [this, id] { reply(id); });
    });
  }

  /// The requests of these tests have bodies of at most 9 bytes.
  static bool is_whole(const std::string& text) {
    const size_t end = text.find("\r\n\r\n");
    if (end == std::string::npos) return false;
    const size_t length = text.find("Content-Length: ");
    const size_t body =
        length == std::string::npos ? 0 : static_cast<size_t>(text[length + 16] - '0');
    return text.size() >= end + 4 + body;
  }

  void reply(size_t id) {
    if (!streams_.contains(id)) return;
    Peer& peer = streams_[id];
    std::string request = std::exchange(peer.received, {});
    if (request.starts_with("GET /livez ")) {
      ++probes;
      peer.sent = answer(200, "", probe_fields);
    } else {
      requests.push_back(std::move(request));
      peer.sent = answers_[std::min(requests.size(), answers_.size()) - 1];
    }
    if (peer.sent == kBreak) {
      streams_.erase(id);
      return;
    }
    if (peer.sent == kSilence) return read(id);
    const std::string_view part = peer.sent;
    peer.stream->write({&part, 1}, [this, id](const Status&) { read(id); });
  }

  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_;
  const std::vector<std::string> answers_;
  std::unique_ptr<env::Listener> listener_;
  std::map<size_t, Peer> streams_;
  size_t next_ = 0;
};

class CallerTest : public ::testing::Test {
 protected:
  CallerTest()
      : scheduler_(1),
        network_(scheduler_, 1),
        env_(scheduler_, std::make_unique<env::SimFileSystem>(), 1, network_.attach("client")),
        executor_(env_.start_executor("client")) {}

  ScriptedServer& serve(const std::string& host, std::vector<std::string> answers) {
    servers_.push_back(
        std::make_unique<ScriptedServer>(scheduler_, network_, host, std::move(answers)));
    return *servers_.back();
  }

  void connect_to(const std::vector<std::string>& hosts) {
    std::vector<env::Address> endpoints;
    for (const std::string& host : hosts) endpoints.push_back({host, kPort});
    caller_ = std::make_unique<Caller>(env_, *executor_, std::move(endpoints), Caller::Times());
  }

  Result<Response> call(Request request, BodySink sink = nullptr) {
    std::optional<Result<Response>> result;
    executor_->post([&] {
      caller_->call(std::move(request), std::move(sink),
                    [&](Result<Response> response) { result = std::move(response); });
    });
    EXPECT_TRUE(scheduler_.run_until([&] { return result.has_value(); }, 60 * env::kSecond));
    return result ? std::move(*result) : Status(StatusCode::kInternal, "no callback came");
  }

  static Request put() {
    Request request;
    request.method = "PUT";
    request.target = "/v1/groups/1/kv/k";
    request.body = "v";
    return request;
  }
  static Request put_once() {
    Request request = put();
    request.fields.push_back({"idempotency-key", "once"});
    return request;
  }
  static Request get() {
    Request request;
    request.target = "/v1/groups/1/kv/k";
    return request;
  }

  env::SimScheduler scheduler_;
  env::SimNetwork network_;
  env::SimEnvironment env_;
  std::unique_ptr<env::Executor> executor_;
  std::vector<std::unique_ptr<ScriptedServer>> servers_;
  std::unique_ptr<Caller> caller_;
};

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
  EXPECT_EQ(server.requests.at(0),
            "PUT /v1/groups/1/kv/k HTTP/1.1\r\nHost: a:9090\r\nIf-Match: \"6\"??Forged: yes\r\n"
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

std::string field_in(const std::string& request, const std::string& name) {
  const size_t line = request.find("\r\n" + name + ": ");
  if (line == std::string::npos) return {};
  const size_t value = line + name.size() + 4;
  return request.substr(value, request.find('\r', value) - value);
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
  EXPECT_EQ(call(put_once())->status, 204);
  EXPECT_EQ(first.probes + second.probes, 1u);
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
      EXPECT_EQ(proxy.requests[0], proxy.requests[2]);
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
  connect_to({"a", "a", "b"});
  EXPECT_EQ(call(get())->body, "x");
  EXPECT_EQ(call(put())->body, "x");
  EXPECT_EQ(hung.requests.size(), 2u);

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
}  // namespace multiraft::client
