// Health, events and metrics of the cluster, over real sockets.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>

#include "rest/testing/fake_service.h"

namespace multiraft::rest {
namespace {

namespace json = boost::json;
using testing::HasSubstr;

void add(FakeCluster& cluster, const std::string& text) {
  const env::EventField field{"group", "7"};
  cluster.events.add(1'000, env::Severity::kWarn, text, std::span(&field, 1));
}

TEST(Reports, Health_SaysWhatIsWrong) {
  TestServer s;
  const Answer answer = s.request("GET", "/v1/health");
  EXPECT_EQ(answer.status, 200);
  const json::value body = json::parse(answer.body);
  EXPECT_EQ(body.at("status"), "degraded");
  EXPECT_EQ(body.at("reasons").as_array().at(0), "dead nodes: 3. Remove it: node remove 3");
  EXPECT_EQ(body.at("problems").at(0).at("command"), "node remove 3");
  EXPECT_EQ(body.at("groups").at("total").to_number<int>(), 5);
}

TEST(Reports, ZoneStop_DecodesTheName_AndRefusesAnImpossibleOne) {
  TestServer s;
  const json::value body = json::parse(s.request("GET", "/v1/zones/eu%2Fa/ok-to-stop").body);
  EXPECT_EQ(body.at("zone"), "eu/a");
  EXPECT_EQ(body.at("ok"), false);
  const Answer refused = s.request("GET", "/v1/zones/%FF/ok-to-stop");
  EXPECT_EQ(refused.status, 404);
  EXPECT_THAT(refused.body, HasSubstr("no_such_zone"));
}

TEST(Reports, Events_ComeAfterTheIdThatIsKnown) {
  TestServer s;
  for (const char* text : {"one", "two", "three"}) add(s.cluster, text);
  const json::value body = json::parse(s.request("GET", "/v1/events?since=1&limit=1").body);
  ASSERT_EQ(body.at("events").as_array().size(), 1u);
  const json::value event = body.at("events").as_array().at(0);
  EXPECT_EQ(event.at("id"), "2");
  EXPECT_EQ(event.at("text"), "two");
  EXPECT_EQ(event.at("severity"), "warning");
  EXPECT_EQ(event.at("fields").at("group"), "7");
  EXPECT_EQ(s.request("GET", "/v1/events?since=x").status, 400);
}

TEST(Reports, Events_AreStreamedAsTheyHappen) {
  TestServer s;
  add(s.cluster, "one");
  const auto client = s.connect();
  client->send("GET /v1/events HTTP/1.1\r\nHost: h\r\nAccept: text/event-stream\r\n\r\n");
  EXPECT_THAT(client->receive_until("\"one\""), HasSubstr("text/event-stream"));
  add(s.cluster, "two");
  EXPECT_THAT(client->receive_until("\"two\""), HasSubstr("id: 2\nevent: warning\n"));
}

TEST(Reports, GroupMetrics_AreText) {
  TestServer s;
  EXPECT_EQ(s.request("GET", "/metrics/groups").body, "fake_group 1\n");
}

}  // namespace
}  // namespace multiraft::rest
