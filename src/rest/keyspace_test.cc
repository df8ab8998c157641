// The sharded keyspace on two servers. Each has one of two ranges and serves the keys of both.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>
#include <future>

#include "base/range_groups.h"
#include "rest/testing/fake_service.h"

namespace multiraft::rest {
namespace {

namespace json = boost::json;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr uint64_t kLow = kFirstRangeGroup.value;
constexpr uint64_t kHigh = kLow + 1;
const service::KeyRange kLowRange{GroupId(kLow), 2, "", "m"};
const service::KeyRange kHighRange{GroupId(kHigh), 2, "m", ""};

class KeyspaceTest : public ::testing::Test {
 protected:
  KeyspaceTest() {
    here_.cluster.add_range(kLow, "", "m");
    there_.cluster.add_range(kHigh, "m", "");
    here_.cluster.add_elsewhere(kHigh, {here_.link(2, there_)});
    there_.cluster.add_elsewhere(kLow, {there_.link(1, here_)});
    for (TestServer* server : {&here_, &there_}) {
      server->cluster.set_ranges({kLowRange, kHighRange});
    }
  }
  static std::string code_of(const Answer& answer) {
    return std::string(json::parse(answer.body).at("code").as_string());
  }
  void put(const std::string& key, const std::string& value = "v") {
    EXPECT_EQ(here_.request("PUT", "/v1/kv/" + key, value).status, 204) << key;
  }
  /// The keys of all pages, separated by "|".
  std::vector<std::string> pages(TestServer& server, const std::string& query) {
    std::vector<std::string> list;
    std::string token;
    do {
      const Answer answer =
          server.request("GET", "/v1/kv?" + query + (token.empty() ? "" : "&page_token=" + token));
      EXPECT_EQ(answer.status, 200) << answer.body;
      if (answer.status != 200) break;
      const json::value page = json::parse(answer.body);
      for (const json::value& item : page.at("items").as_array()) {
        list.emplace_back(item.at("key").as_string());
      }
      const json::value* next = page.as_object().if_contains("next_page_token");
      token = next != nullptr ? std::string(next->as_string()) : "";
      if (!token.empty()) list.emplace_back("|");
    } while (!token.empty());
    return list;
  }

  TestServer here_;
  TestServer there_;
};

TEST_F(KeyspaceTest, EveryKey_IsServedByEveryNode) {
  for (TestServer* server : {&here_, &there_}) {
    for (const std::string key : {"a", "z"}) {
      const Answer put = server->request("PUT", "/v1/kv/" + key, "value " + key);
      EXPECT_EQ(put.status, 204) << put.body;
      const Answer get = server->request("GET", "/v1/kv/" + key);
      EXPECT_EQ(get.body, "value " + key);
      EXPECT_EQ(get.header("etag"), put.header("etag"));
      EXPECT_EQ(get.header("multiraft-range"), std::to_string(key == "a" ? kLow : kHigh) + ";2");
      EXPECT_EQ(server->request("HEAD", "/v1/kv/" + key).header("content-length"), "7");
      EXPECT_EQ(server->request("PUT", "/v1/kv/" + key, "", "If-None-Match: *\r\n").status, 412);
      EXPECT_EQ(server->request("DELETE", "/v1/kv/" + key).header("multiraft-deleted"), "1");
      EXPECT_EQ(server->request("GET", "/v1/kv/" + key).status, 404);
    }
  }
}

TEST_F(KeyspaceTest, ForwardedRequest_KeepsAllItsParts) {
  const std::string key = "/v1/kv/z%2F%FF.";
  const std::string once = "Idempotency-Key: once\r\nIf-None-Match: *\r\n";
  const Answer put = here_.request("PUT", key + "?ttl=60", "\xfe", once);
  EXPECT_EQ(there_.request("PUT", key + "?ttl=60", "\xfe", once).header("idempotency-replayed"),
            "true");
  EXPECT_EQ(here_.request("PUT", key, "other", once).status, 422);
  EXPECT_EQ(here_.request("DELETE", key, "", "If-Match: \"1\"\r\n").header("etag"),
            put.header("etag"));
  const std::string txn =
      R"({"compare":[{"key":"y","exists":false},{"key":"y","etag":"1"},{"key":"y","value":""}],)"
      R"("else":[{"get":{"key_base64":"ei//Lg=="}},{"delete":{"key":"y"}},)"
      R"({"put":{"key":"x","value":"1","ttl":5}}]})";
  const Answer first = here_.request("POST", "/v1/txn", txn, "Idempotency-Key: txn\r\n");
  EXPECT_THAT(first.body, HasSubstr("expires_at"));
  EXPECT_EQ(there_.request("POST", "/v1/txn", txn, "Idempotency-Key: txn\r\n").body, first.body);
  for (const std::string& target : {key, std::string("/v1/kv?start=n&order=desc&limit=1")}) {
    const Answer forwarded = here_.request("GET", target, "", "Accept: application/json\r\n");
    const Answer direct = there_.request("GET", target, "", "Accept: application/json\r\n");
    EXPECT_EQ(forwarded.body, direct.body);
    for (const char* name : {"vary", "etag", "multiraft-expires-in", "multiraft-index"}) {
      EXPECT_EQ(forwarded.header(name), direct.header(name)) << name;
    }
  }
  const std::string count = "/v1/kv?start=n&count_only=true&consistency=local&min_index=3";
  EXPECT_EQ(there_.request("GET", count).body, "{\"count\":2}\n");
  const std::string call = there_.cluster.calls().back();
  EXPECT_EQ(here_.request("GET", count).body, "{\"count\":2}\n");
  EXPECT_EQ(there_.cluster.calls().back(), call);
}

TEST_F(KeyspaceTest, ClientThatWantsARedirect_GetsOne) {
  EXPECT_EQ(here_.request("GET", "/v1/kv/a?redirect=1").status, 404);
  const Answer answer = here_.request("GET", "/v1/kv/z?redirect=1");
  EXPECT_EQ(answer.status, 307);
  EXPECT_THAT(answer.header("location"),
              HasSubstr(std::to_string(there_.server().port()) + "/v1/kv/z"));
  EXPECT_EQ(here_.request("GET", "/v1/kv?start=z&count_only=true&redirect=1").status, 307);
}

TEST_F(KeyspaceTest, Pages_RunAcrossRanges) {
  for (const char* key : {"a", "b", "c", "m", "n"}) put(key);
  for (TestServer* server : {&here_, &there_}) {
    EXPECT_THAT(pages(*server, "limit=2"), ElementsAre("a", "b", "|", "c", "|", "m", "n"));
    EXPECT_THAT(pages(*server, "order=desc"), ElementsAre("n", "m", "|", "c", "b", "a"));
    EXPECT_THAT(pages(*server, "start=b&end=n&keys_only=true"), ElementsAre("b", "c", "|", "m"));
    EXPECT_THAT(pages(*server, "start=x"), ElementsAre());
  }
}

TEST_F(KeyspaceTest, PageToken_OfAnotherList_IsRefused) {
  for (const char* key : {"a", "b"}) put(key);
  const json::value page = json::parse(here_.request("GET", "/v1/kv?limit=1").body);
  const std::string next =
      "/v1/kv?page_token=" + std::string(page.at("next_page_token").as_string());
  EXPECT_EQ(here_.request("GET", next).status, 200);
  EXPECT_EQ(here_.request("GET", next + "&order=desc").status, 400);
  EXPECT_EQ(here_.request("GET", next + "&start=c").status, 400);
}

TEST_F(KeyspaceTest, RangeWithoutSuchKeys_MakesNoEmptyPage) {
  put("n");
  for (TestServer* server : {&here_, &there_}) EXPECT_THAT(pages(*server, ""), ElementsAre("n"));
  here_.request("DELETE", "/v1/kv/n");
  put("a");
  for (TestServer* server : {&here_, &there_}) {
    EXPECT_THAT(pages(*server, "order=desc"), ElementsAre("a"));
  }
}

TEST_F(KeyspaceTest, ParameterThatLooksLikeAPageToken_StaysAsItIs) {
  there_.request("PUT", "/v1/kv/page_token%3Dz", "v");
  put("z");
  EXPECT_THAT(pages(here_, "prefix=page_token%3D"), ElementsAre("page_token=z"));
  EXPECT_THAT(pages(here_, "prefix=page_token=z"), ElementsAre("page_token=z"));
}

TEST_F(KeyspaceTest, CountAndRemoval_CoverAllRanges) {
  for (const char* key : {"a", "b", "m", "n", "o"}) put(key);
  for (TestServer* server : {&here_, &there_}) {
    EXPECT_EQ(server->request("GET", "/v1/kv?count_only=true").body, "{\"count\":5}\n");
    EXPECT_EQ(server->request("GET", "/v1/kv?count_only=true&start=b&end=n").body,
              "{\"count\":2}\n");
  }
  EXPECT_EQ(here_.request("DELETE", "/v1/kv?start=b&end=o").status, 204);
  EXPECT_THAT(pages(here_, ""), ElementsAre("a", "|", "o"));
  EXPECT_EQ(here_.request("DELETE", "/v1/kv").status, 400);
}

TEST_F(KeyspaceTest, Transaction_SpansRanges) {
  const Answer answer = here_.request(
      "POST", "/v1/txn",
      R"({"then":[{"put":{"key":"a","value":"1"}},{"put":{"key":"z","value":"2"}}]})");
  EXPECT_EQ(answer.status, 200) << answer.body;
  EXPECT_THAT(answer.body, HasSubstr(R"("succeeded":true)"));
  EXPECT_EQ(here_.cluster.value_of(kLow, "a"), "1");
}

TEST_F(KeyspaceTest, Batch_HasAResultForEachOperation) {
  put("b", "old");
  const std::string body =
      R"({"ops":[{"put":{"key":"z","value":"1","ttl":60}},{"get":{"key":"b"}},)"
      R"({"delete":{"key":"b"}},{"get":{"key":"y"}},{"get":{"key":"z"}}]})";
  const Answer answer = here_.request("POST", "/v1/batch", body);
  ASSERT_EQ(answer.status, 200) << answer.body;
  const json::value document = json::parse(answer.body);
  const json::array& results = document.at("results").as_array();
  ASSERT_EQ(results.size(), 5u);
  EXPECT_EQ(results[0].at("status"), 204);
  EXPECT_TRUE(results[0].as_object().contains("etag"));
  EXPECT_EQ(results[1].at("value"), "old");
  EXPECT_EQ(results[2].at("deleted"), true);
  EXPECT_EQ(results[3].at("status"), 404);
  EXPECT_EQ(results[4].at("value"), "1");
  EXPECT_TRUE(results[4].as_object().contains("expires_at"));
  EXPECT_EQ(here_.request("POST", "/v1/batch", "{}").status, 400);
  EXPECT_EQ(here_.request("POST", "/v1/batch", R"({"ops":[{"put":{"key":"a"}}]})").status, 400);
}

TEST_F(KeyspaceTest, BatchWhoseNodeIsDown_SaysWhatWasNotApplied) {
  here_.cluster.add_elsewhere(kHigh, {{NodeId(9), ""}});
  const Answer answer =
      here_.request("POST", "/v1/batch",
                    R"({"ops":[{"put":{"key":"a","value":"1"}},{"put":{"key":"z","value":"1"}}]})");
  const json::value document = json::parse(answer.body);
  EXPECT_EQ(document.at("results").at(0).at("status"), 204);
  EXPECT_EQ(document.at("results").at(1).at("status"), 503);
  EXPECT_EQ(document.at("results").at(1).at("outcome"), "not_applied");
}

// The registry lists a member of a new range before the split has created its replica.
TEST_F(KeyspaceTest, BatchAtANodeThatLacksTheRange_IsSentAgain) {
  TestServer lacking;
  lacking.cluster.set_ranges({kLowRange, kHighRange});
  lacking.cluster.add_elsewhere(kHigh, {lacking.link(2, there_)});
  here_.cluster.add_elsewhere(kHigh, {here_.link(3, lacking)});
  lacking.cluster.hold();
  auto asked = std::async(std::launch::async, [this] {
    return here_.request("POST", "/v1/batch", R"({"ops":[{"put":{"key":"z","value":"1"}}]})");
  });
  lacking.cluster.wait_held(1);
  here_.cluster.add_elsewhere(kHigh, {here_.link(2, there_)});
  lacking.cluster.release();
  EXPECT_EQ(json::parse(asked.get().body).at("results").at(0).at("status"), 204);
  EXPECT_EQ(there_.cluster.value_of(kHigh, "z"), "1");
}

// The leader died right after a split, which the other members have not applied yet.
TEST_F(KeyspaceTest, RangeThatNoNodeHasYet_IsUnavailable) {
  TestServer lacking;
  lacking.cluster.set_ranges({kLowRange, kHighRange});
  lacking.cluster.add_elsewhere(kHigh, {here_.link(1, here_)});
  here_.cluster.add_elsewhere(kHigh, {here_.link(3, lacking)});
  EXPECT_EQ(here_.request("PUT", "/v1/kv/z", "1").status, 503);
  EXPECT_EQ(here_.request("DELETE", "/v1/kv?prefix=z").status, 503);
  const Answer batch = here_.request("POST", "/v1/batch", R"({"ops":[{"delete":{"key":"z"}}]})");
  EXPECT_EQ(json::parse(batch.body).at("results").at(0).at("status"), 503);
}

TEST_F(KeyspaceTest, BatchOfANodeThatHasNotHeardOfADivision_IsDividedAgain) {
  here_.cluster.set_ranges({{GroupId(kLow), 1, "", ""}});
  here_.cluster.set_ranges_after_refusal({kLowRange, kHighRange});
  here_.request("POST", "/v1/batch",
                R"({"ops":[{"put":{"key":"a","value":"1"}},{"put":{"key":"z","value":"2"}}]})");
  EXPECT_EQ(here_.cluster.value_of(kLow, "a"), "1");
  EXPECT_EQ(there_.cluster.value_of(kHigh, "z"), "2");
}

TEST_F(KeyspaceTest, WriteWithAnUnknownOutcome_IsNotRepeated) {
  const service::Error timeout{StatusCode::kUnknownOutcome, "no answer in time", {}};
  const auto expect_once = [&](TestServer& owner, const std::string& key) {
    owner.cluster.fail_with(timeout);
    EXPECT_EQ(here_.request("PUT", "/v1/kv/" + key, "v").status, 504);
    const Answer batch =
        here_.request("POST", "/v1/batch", R"({"ops":[{"delete":{"key":")" + key + R"("}}]})");
    EXPECT_EQ(json::parse(batch.body).at("results").at(0).at("outcome"), "unknown");
    EXPECT_EQ(owner.cluster.calls().size(), 2u);
    owner.cluster.fail_with(std::nullopt);
  };
  expect_once(here_, "a");
  expect_once(there_, "z");
}

TEST_F(KeyspaceTest, WriteWhoseConnectionBreaks_IsNotRepeated) {
  here_.links.lose_responses(1);
  const Answer answer = here_.request("PUT", "/v1/kv/z", "1");
  EXPECT_EQ(answer.status, 504);
  EXPECT_THAT(answer.body, HasSubstr("passed on"));
  EXPECT_EQ(there_.cluster.calls().size(), 1u);
  here_.links.lose_responses(1);
  EXPECT_EQ(here_.request("GET", "/v1/kv/z").body, "1");
}

TEST_F(KeyspaceTest, RequestsThatAcceptRedirects_AreServedByTheirRangesMember) {
  auto watch = there_.connect();
  watch->send("GET /v1/watch?redirect=1&confirm=true&start_base64=bQ HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_THAT(watch->receive_until("\r\n"), HasSubstr(" 200 "));
  const struct {
    const char* method;
    const char* target;
    const char* body;
    int status;
    const char* response;
  } cases[] = {
      {"PUT", "/v1/kv/z?redirect=1&ttl=60", "1", 204, ""},
      {"GET", "/v1/kv/z?redirect=1&consistency=local&min_index=0", "", 200, "expires_at"},
      {"GET", "/v1/kv?redirect=1&start_base64=&page_token=YW0&limit=9&consistency=lease", "", 200,
       R"("key":"z")"},
      {"GET", "/v1/kv?redirect=1&start_base64=bQ&count_only=true", "", 200, R"({"count":1})"},
      {"POST", "/v1/txn?redirect=1",
       R"({"compare":[],"then":[{"get":{"key_base64":"eg=="}}],"else":[]})", 200, R"("value":"1")"},
      {"DELETE", "/v1/kv?redirect=1&start_base64=bQ", "", 204, ""},
      {"POST", "/v1/ranges/split?redirect=1", R"({"keys_base64":["eA=="]})", 200, R"("start":"x")"},
      {"PUT", "/v1/kv/a?redirect=1", "1", 307, R"("members":[{"id":1,)"},
  };
  for (const auto& each : cases) {
    const Answer answer =
        there_.request(each.method, each.target, each.body, "Accept: application/json\r\n");
    EXPECT_EQ(answer.status, each.status) << each.target << answer.body;
    EXPECT_THAT(answer.body, HasSubstr(each.response)) << each.target;
  }
  EXPECT_THAT(watch->receive_until("\"etag\""), HasSubstr("\"key\":\"z\""));
  EXPECT_EQ(there_.links.requests(), 0u);
}

TEST_F(KeyspaceTest, ForwardedRequest_IsNotForwardedAgain) {
  TestServer former;
  former.cluster.set_ranges({kLowRange, kHighRange});
  former.cluster.add_elsewhere(kHigh, {former.link(2, there_)});
  here_.cluster.add_elsewhere(kHigh, {here_.link(3, former)});
  put("z");
  EXPECT_THAT(former.request("GET", "/metrics").body,
              HasSubstr("\nmultiraft_router_forwards_total 0\n"));
  EXPECT_THAT(here_.request("GET", "/metrics").body,
              HasSubstr("\nmultiraft_router_forwards_total 1\n"));
}

TEST_F(KeyspaceTest, WatchOfSeveralRanges_MergesThem_AndContinuesAnywhere) {
  auto client = here_.connect();
  client->send("GET /v1/watch HTTP/1.1\r\nHost: x\r\n\r\n");
  const std::string first = client->receive_until("progress\ndata: {}\n\n");
  const size_t at = first.rfind("id: ") + 4;
  const std::string id = first.substr(at, first.find('\n', at) - at);
  EXPECT_THAT(id, HasSubstr(".bQ."));
  put("a");
  EXPECT_THAT(client->receive_until("\"etag\""), HasSubstr("\"key\":\"a\""));
  auto again = there_.connect();
  again->send("GET /v1/watch HTTP/1.1\r\nHost: x\r\nLast-Event-ID: " + id + "\r\n\r\n");
  EXPECT_THAT(again->receive_until("\"etag\""), HasSubstr("\"key\":\"a\""));
  put("z");
  EXPECT_THAT(client->receive_until("\"etag\""), HasSubstr("\"key\":\"z\""));
}

TEST_F(KeyspaceTest, WatchOfOneRangeElsewhere_IsForwarded_WithTheLargestValue) {
  auto client = here_.connect();
  client->send("GET /v1/watch?prefix=z HTTP/1.1\r\nHost: x\r\n\r\n");
  client->receive_until("progress\ndata: {}\n\n");
  const std::string largest(limits::kValueBytesMax, 'v');
  there_.cluster.apply(kHigh, kv::encode_put("z1", largest));
  there_.cluster.apply(kHigh, kv::encode_put("z2", "next"));
  const std::string events = client->receive_until("\"next\"");
  EXPECT_TRUE(events.find(largest) != std::string::npos);
  EXPECT_TRUE(events.find("lagging") == std::string::npos);
}

TEST_F(KeyspaceTest, WatchOfOneRange_IsServedByItsMembers) {
  EXPECT_EQ(here_.request("GET", "/v1/watch?prefix=z&redirect=1").status, 307);
  EXPECT_EQ(code_of(here_.request("GET", "/v1/watch?from_index=1")), "cross_range");
  auto client = here_.connect();
  client->send("GET /v1/watch?prefix=a HTTP/1.1\r\nHost: x\r\n\r\n");
  client->receive_until("progress\ndata: {}\n\n");
  put("ab");
  EXPECT_THAT(client->receive_until("\n\n"), HasSubstr("\"key\":\"ab\""));
}

TEST_F(KeyspaceTest, NodeThatHasNotHeardOfADivision_FindsTheKeyAMomentLater) {
  there_.cluster.add_range(kLow + 7, "m", "");
  const service::KeyRange stale{GroupId(kLow), 1, "", ""};
  for (const char* method : {"PUT", "GET", "DELETE"}) {
    here_.cluster.set_ranges({stale});
    here_.cluster.set_ranges_after_refusal({kLowRange, kHighRange});
    const Answer answer = here_.request(method, "/v1/kv/z", method[0] == 'P' ? "late" : "");
    EXPECT_EQ(answer.status / 100, 2) << method << answer.body;
    EXPECT_EQ(answer.header("multiraft-range"), std::to_string(kHigh) + ";2");
  }
  here_.cluster.set_ranges({stale});
  here_.cluster.set_ranges_after_refusal({kLowRange, kHighRange});
  put("z");
  here_.cluster.set_ranges({stale});
  here_.cluster.set_ranges_after_refusal({kLowRange, kHighRange});
  EXPECT_EQ(here_.request("GET", "/v1/kv?count_only=true").body, "{\"count\":1}\n");
}

TEST_F(KeyspaceTest, NodeThatNeverHearsOfIt_SaysThatNothingWasApplied) {
  here_.cluster.set_ranges({{GroupId(kLow), 1, "", ""}});
  const Answer answer = here_.request("PUT", "/v1/kv/z", "value");
  EXPECT_EQ(answer.status, 503);
  EXPECT_EQ(code_of(answer), "range_moved");
  EXPECT_THAT(answer.body, HasSubstr("not_applied"));
  EXPECT_THAT(here_.request("GET", "/metrics").body,
              testing::ContainsRegex("\nmultiraft_router_retries_total [1-9]"));
}

TEST_F(KeyspaceTest, RangeByItsNumber_HoldsNoKeysOfAGroup) {
  const std::string range = std::to_string(kLow);
  for (const std::string& target :
       {"/" + range + "/a", "/v1/groups/" + range + "/kv/a", "/v1/groups/" + range + "/watch"}) {
    const Answer answer = here_.request("GET", target);
    EXPECT_EQ(answer.status, 404) << target;
    EXPECT_THAT(answer.body, HasSubstr("/v1/kv"));
  }
  EXPECT_EQ(here_.request("GET", "/v1/groups/" + range).status, 200);
}

TEST_F(KeyspaceTest, ClusterWithoutRanges_SaysSo) {
  here_.cluster.set_ranges({});
  const Answer answer = here_.request("PUT", "/v1/kv/a", "value");
  EXPECT_EQ(answer.status, 503);
  EXPECT_EQ(code_of(answer), "no_owner");
  EXPECT_EQ(here_.request("GET", "/v1/ranges").body, "{\"ranges\":[]}\n");
}

std::vector<std::string> starts_of(const Answer& answer) {
  std::vector<std::string> starts;
  const json::value document = json::parse(answer.body);
  for (const json::value& range : document.at("ranges").as_array()) {
    starts.emplace_back(range.at("start").as_string());
  }
  return starts;
}

TEST_F(KeyspaceTest, Ranges_AreListed) {
  const Answer all = here_.request("GET", "/v1/ranges");
  EXPECT_THAT(starts_of(all), ElementsAre("", "m"));
  const json::value document = json::parse(all.body);
  const json::value& first = document.at("ranges").at(0);
  EXPECT_EQ(std::string(first.at("id").as_string()), std::to_string(kLow));
  EXPECT_EQ(first.at("end"), "m");
  EXPECT_EQ(first.at("version"), 2);
  EXPECT_EQ(first.at("leader"), 7);
  EXPECT_EQ(first.at("size_bytes"), 1'000);
  EXPECT_EQ(first.at("reads_per_s"), 30);
  EXPECT_EQ(first.at("members").as_array().size(), 3u);
  EXPECT_THAT(starts_of(here_.request("GET", "/v1/ranges?key=z")), ElementsAre("m"));
  EXPECT_THAT(starts_of(here_.request("GET", "/v1/ranges?start=n")), ElementsAre("m"));
  const Answer page = here_.request("GET", "/v1/ranges?limit=1");
  const json::value token = json::parse(page.body).at("next_page_token");
  EXPECT_THAT(starts_of(here_.request(
                  "GET", "/v1/ranges?limit=1&page_token=" + std::string(token.as_string()))),
              ElementsAre("m"));
  const Answer one = here_.request("GET", "/v1/ranges/" + std::to_string(kLow));
  EXPECT_EQ(json::parse(one.body).at("end"), "m");
  EXPECT_EQ(json::parse(one.body).at("not_split").at(0), "it is small");
  EXPECT_EQ(here_.request("GET", "/v1/ranges/5").status, 404);
  EXPECT_THAT(starts_of(here_.request("POST", "/v1/ranges/lookup", R"({"keys":["z","a","b"]})")),
              ElementsAre("", "m"));
  EXPECT_EQ(here_.request("POST", "/v1/ranges/lookup", R"({"keys":[]})").status, 400);
}

TEST_F(KeyspaceTest, Division_IsMadeWhereTheRangeIsLed) {
  auto asked = std::async(std::launch::async, [this] {
    return here_.request("POST", "/v1/ranges/split", R"({"keys":["x","m","b"]})");
  });
  // This node's index learns of the other's split only afterwards; the answer must wait for that.
  while (there_.cluster.calls().empty() &&
         asked.wait_for(std::chrono::milliseconds(1)) != std::future_status::ready) {
  }
  here_.cluster.set_ranges({{GroupId(kLow), 3, "", "b"},
                            {GroupId(kHigh + 1), 3, "b", "m"},
                            {GroupId(kHigh), 3, "m", "x"},
                            {GroupId(kHigh + 2), 3, "x", ""}});
  const Answer answer = asked.get();
  ASSERT_EQ(answer.status, 200) << answer.body;
  EXPECT_THAT(answer.body, HasSubstr(R"("start":"x")"));
  EXPECT_THAT(here_.cluster.calls(), testing::Contains("split " + std::to_string(kLow) + " b"));
  EXPECT_THAT(there_.cluster.calls(), ElementsAre("split " + std::to_string(kHigh) + " x"));
  EXPECT_EQ(here_.request("POST", "/v1/ranges/split", R"({"keys":["m"]})").status, 200);
  EXPECT_EQ(here_.request("POST", "/v1/ranges/split", R"({"key":"m"})").status, 400);
}

}  // namespace
}  // namespace multiraft::rest
