// Whose response it is: request ids and clusters, on a simulated network.

#include <gtest/gtest.h>

#include <set>

#include "client/testing/scripted_server.h"

namespace multiraft::client::testing {
namespace {

class AttemptTest : public CallerFixture {
 protected:
  static std::string in_cluster(const std::string& id) {
    return "Multiraft-Cluster: " + id + "\r\n";
  }
  static std::string with_id(const std::string& id, const std::string& body) {
    return answer(200, body, "X-Request-Id: " + id + "\r\n");
  }
  static Options given_cluster(std::string id) {
    Options options;
    options.cluster_id = std::move(id);
    return options;
  }
  BodySink collect() {
    return [this](std::string_view bytes) {
      collected_ += bytes;
      return true;
    };
  }

  std::string collected_;
};

TEST_F(AttemptTest, ResponseWithAnotherId_CountsAsLost) {
  ScriptedServer& server =
      serve("a", {with_id("other", "wrong"), with_id("$ID", "right"), with_id("other", "wrong")});
  server.probe_fields = "X-Request-Id: $ID\r\n";
  connect_to({"a"});
  EXPECT_EQ(call(get())->body, "right");
  EXPECT_EQ(call(put()).status().code(), StatusCode::kUnknownOutcome);
  EXPECT_EQ(call(get(), collect()).status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(collected_, "");
  std::set<std::string> ids;
  for (const std::string& request : server.requests) ids.insert(field_in(request, "X-Request-Id"));
  EXPECT_EQ(ids.size(), 4U);
}

TEST_F(AttemptTest, CompressedResponse_IsRefused_AndLeavesAWriteInDoubt) {
  ScriptedServer& proxy = serve("a", {answer(200, "packed", "Content-Encoding: zstd\r\n")});
  connect_to({"a"});
  const Status status = call(get()).status();
  EXPECT_EQ(status.code(), StatusCode::kUnavailable);
  EXPECT_NE(status.message().find("turn off compression"), std::string::npos);
  EXPECT_EQ(call(put()).status().code(), StatusCode::kUnknownOutcome);
  EXPECT_EQ(call(get(), collect()).status().code(), StatusCode::kUnavailable);
  EXPECT_EQ(collected_, "");
  EXPECT_EQ(field_in(proxy.requests.at(0), "Accept-Encoding"), "identity");
}

TEST_F(AttemptTest, ProxyThatReplacesEveryId_CostsOneProbe_AndNoWrite) {
  ScriptedServer& proxy = serve("a", {answer(200, "x")});
  proxy.fields = "X-Request-Id: of-the-proxy\r\n";
  connect_to({"a"});
  EXPECT_EQ(call(put())->status, 200);
  EXPECT_EQ(call(put())->status, 200);
  EXPECT_EQ(proxy.requests.size(), 2U);
  EXPECT_EQ(proxy.probes, 1U);

  connect_to({"a"});
  EXPECT_TRUE(call(get(), collect()));
  EXPECT_EQ(collected_, "x");
}

TEST_F(AttemptTest, RefusalOfAnUnreadHead_CountsWithoutOurId) {
  serve("a", {answer(431, R"({"code":"header_too_large"})",
                     "X-Request-Id: own\r\nContent-Type: application/problem+json\r\n")});
  connect_to({"a"});
  EXPECT_EQ(call(put())->status, 431);
}

TEST_F(AttemptTest, IdOfTheApplication_IsSentUnchanged_AndMayBeReplaced) {
  ScriptedServer& server = serve("a", {with_id("of-the-node", "x")});
  connect_to({"a"});
  Request request = put();
  request.fields.push_back({"X-Request-Id", "not a sane id"});
  EXPECT_EQ(call(request)->status, 200);
  EXPECT_EQ(field_in(server.requests.at(0), "X-Request-Id"), "not a sane id");
}

TEST_F(AttemptTest, AfterAFailover_AnotherClusterIsPassedOver) {
  serve("a", {answer(200), ScriptedServer::kBreak}).fields = in_cluster("7");
  ScriptedServer& other = serve("b", {answer(200, "theirs")});
  other.fields = in_cluster("8");
  serve("c", {answer(200, "ours")}).fields = in_cluster("7");
  connect_to({"a", "b", "c"});
  ASSERT_TRUE(call(get()));
  EXPECT_TRUE(call(get(), collect()));
  EXPECT_EQ(collected_, "ours");
  EXPECT_EQ(field_in(other.requests.at(0), "Multiraft-Cluster"), "7");
}

TEST_F(AttemptTest, OneWrongNodeBehindAProxy_IsPassedOver_EvenByAPlainWrite) {
  serve("proxy", {answer(200, "", in_cluster("7")), answer(421, "", in_cluster("8")),
                  answer(204, "", in_cluster("7"))});
  connect_to({"proxy"});
  ASSERT_TRUE(call(get()));
  EXPECT_EQ(call(put())->status, 204);
}

TEST_F(AttemptTest, ReplacedCluster_IsNeverFollowed_AndIsToldFromAnOutage) {
  ScriptedServer& server = serve("a", {answer(200)});
  for (const auto& [second, code] :
       {std::pair{"a", StatusCode::kWrongNode}, std::pair{"dead", StatusCode::kUnavailable}}) {
    server.fields = in_cluster("7");
    connect_to({"a", second});
    ASSERT_TRUE(call(get()));
    server.fields = in_cluster("8");
    const Status status = call(put()).status();
    EXPECT_EQ(status.code(), code);
    EXPECT_NE(status.message().find("cluster 8, not to 7"), std::string::npos) << status.message();
    EXPECT_EQ(call(get()).status().code(), code);
  }
}

TEST_F(AttemptTest, GivenCluster_KeepsAWriteFromOthers_AndFromServersThatNameNone) {
  ScriptedServer& other = serve("other", {answer(204)});
  other.fields = in_cluster("8");
  ScriptedServer& nameless = serve("nameless", {answer(204)});
  serve("ours", {answer(204)}).fields = in_cluster("7");
  connect_to({"dead", "other", "nameless", "ours"}, given_cluster("7"));
  EXPECT_EQ(call(put())->endpoint, "ours:9090");
  EXPECT_TRUE(other.requests.empty());
  EXPECT_TRUE(nameless.requests.empty());
}

TEST_F(AttemptTest, NodeOfAnOldRelease_GetsNoWrite_UntilItIsUpgraded) {
  ScriptedServer& server = serve("a", {answer(204)});
  server.probe_fields = "Multiraft-Served-By: 1\r\nMultiraft-Time: 7000000\r\n";
  connect_to({"a"});
  EXPECT_EQ(call(put_once()).status().code(), StatusCode::kUnsupported);
  EXPECT_EQ(call(put_once()).status().code(), StatusCode::kUnsupported);
  EXPECT_TRUE(server.requests.empty());
  server.probe_fields += "Multiraft-Bundles: true\r\n";
  EXPECT_EQ(call(put_once())->status, 204);
}

TEST_F(AttemptTest, ProxyThatRemovesTheOfferOfBundles_DoesNotMakeANodeOld) {
  ScriptedServer& proxy = serve("proxy", {answer(204)});
  proxy.fields = in_cluster("7");
  proxy.probe_fields = "Multiraft-Served-By: 1\r\nMultiraft-Time: 7000000\r\n";
  connect_to({"proxy"});
  const auto response = call(put_once());
  ASSERT_TRUE(response) << response.status().to_string();
  EXPECT_EQ(response->status, 204);
}

TEST_F(AttemptTest, GivenCluster_IsNotConfirmedAgainForAHedge) {
  ScriptedServer& proxy = serve("a", {ScriptedServer::kSilence, answer(200)});
  proxy.fields = in_cluster("7") + "Server: nginx\r\n";
  connect_to({"a"}, given_cluster("7"));
  EXPECT_EQ(call(get())->status, 200);
  EXPECT_EQ(proxy.probes, 1U);
}

TEST_F(AttemptTest, ClusterId_ThatIsNoNumber_IsRefused) {
  for (const char* id : {"0", "07", "x", "7\r\n"}) {
    Options options = given_cluster(id);
    options.endpoints = {"a:1"};
    EXPECT_EQ(prepare_access(env_, options).status().code(), StatusCode::kInvalidArgument) << id;
  }
}

TEST_F(AttemptTest, RandomStart_SpreadsClients_OverTheClusterThatIsListedFirst) {
  for (const char* host : {"a", "b", "c"}) serve(host, {answer(200)}).fields = in_cluster("7");
  serve("other", {answer(200)}).fields = in_cluster("8");
  Options options;
  options.starts_at_random = true;
  std::set<std::string> used;
  for (int client = 0; client < 30; ++client) {
    connect_to({"a", "other", "b", "c"}, options);
    used.insert(call(put())->endpoint);
  }
  EXPECT_EQ(used, (std::set<std::string>{"a:9090", "b:9090", "c:9090"}));
}

TEST_F(AttemptTest, HeadOfAStream_IsReported_AlthoughTheStreamBreaks) {
  serve("a", {"HTTP/1.1 200 OK\r\nMultiraft-History: h\r\nContent-Length: 9\r\n\r\nabc"});
  connect_to({"a"});
  Request request = get();
  request.on_stream = [&](const Response& head) { collected_ += head.field("Multiraft-History"); };
  EXPECT_FALSE(call(request, collect()));
  EXPECT_EQ(collected_, "habc");
}

}  // namespace
}  // namespace multiraft::client::testing
