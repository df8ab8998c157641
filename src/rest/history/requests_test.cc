// What a node checks before it asks a range. tests/cluster has the requests that succeed.

#include "rest/history/requests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/base64.h"
#include "base/range_groups.h"
#include "kv/command.h"
#include "rest/testing/fake_service.h"
#include "rest/watch/position_text.h"

namespace multiraft::rest {
namespace {

using testing::HasSubstr;
using testing::Not;

class HistoryRequestTest : public ::testing::Test {
 protected:
  HistoryRequestTest() {
    server_.cluster.add_range(kFirstRangeGroup.value, "", "m");
    server_.cluster.add_range(kFirstRangeGroup.value + 1, "m", "");
    server_.cluster.set_ranges(
        {{kFirstRangeGroup, 2, "", "m"}, {GroupId(kFirstRangeGroup.value + 1), 2, "m", ""}});
  }
  void expect_refusal(std::string_view method, const std::string& target, std::string_view body,
                      int status, const std::string& text) {
    const Answer answer = server_.request(method, target, body);
    EXPECT_EQ(answer.status, status) << method << " " << target << " " << body;
    EXPECT_THAT(answer.body, HasSubstr(text)) << method << " " << target;
  }
  std::unique_ptr<TestClient> post_watch(const std::string& query, const std::string& body,
                                         const std::string& headers = "") {
    auto client = server_.connect();
    client->send("POST /v1/watch" + query + " HTTP/1.1\r\nHost: x\r\nContent-Length: " +
                 std::to_string(body.size()) + "\r\n" + headers + "\r\n" + body);
    return client;
  }
  /// As a snapshot of [start, end) in one range would return it.
  static std::string position_body(const std::string& history, const std::string& start,
                                   const std::string& end, uint64_t revision) {
    IdFormat format = IdFormat::of_span(start, end);
    format.prefix = history_prefix(history);
    return "{\"position\":\"" + format.id_of({{start, kv::Revision(revision)}}).value() + "\"}";
  }

  TestServer server_{RestOptions(), 1};
  const std::string id_ = keyspace::snapshot_id_text({7, 0, "b", "d"});
};

TEST_F(HistoryRequestTest, WrongSnapshotRequests_SayWhatIsWrong) {
  expect_refusal("POST", "/v1/snapshots", R"({"prefix":"a","end":"b"})", 400, "cannot be combined");
  expect_refusal("POST", "/v1/snapshots", R"({"start":"b","end":"a"})", 400, "must be greater");
  expect_refusal("POST", "/v1/snapshots", R"({"ttl":0})", 400, "from 1 to 86400");
  expect_refusal("PATCH", "/v1/snapshots/" + id_, R"({"ttl":86401})", 400, "from 1 to 86400");
  expect_refusal("PATCH", "/v1/snapshots/x", "", 400, "not the id of a snapshot");
  expect_refusal("DELETE", "/v1/snapshots/%ff%", "", 400, "not the id of a snapshot");
  const std::string long_bounds = R"({"start":")" + std::string(limits::kKeyBytesMax, 'a') +
                                  R"(","end":")" + std::string(limits::kKeyBytesMax, 'b') + "\"}";
  expect_refusal("POST", "/v1/snapshots", long_bounds, 400, "shorter bounds");
  expect_refusal("PUT", "/v1/feeds/f", long_bounds, 400, "shorter bounds");
}

TEST_F(HistoryRequestTest, WrongReadsAtASnapshot_SayWhatIsWrong) {
  for (const std::string path : {"/v1/kv/c?snapshot=", "/v1/kv?snapshot="}) {
    expect_refusal("GET", path, "", 400, "not the id of a snapshot");
    expect_refusal("GET", path + id_ + "&consistency=linearizable", "", 400, "leave out");
    expect_refusal("GET", path + id_ + "&min_index=3", "", 400, "leave out");
  }
  for (const std::string keys : {"/a?", "/d?", "?start=d&", "?end=b&", "?start=a&", "?end=e&"}) {
    expect_refusal("GET", "/v1/kv" + keys + "snapshot=" + id_, "", 400, "bad_request");
  }
  for (const std::string path : {"/v1/groups/1/kv/c", "/v1/groups/1/kv"}) {
    expect_refusal("GET", path + "?snapshot=" + id_, "", 400, "not a query parameter");
  }
  expect_refusal("DELETE", "/v1/kv?prefix=c&snapshot=" + id_, "", 400, "not a query parameter");
}

TEST(SnapshotScan, OmittedBounds_AreThoseOfTheSnapshot) {
  const auto completed = [](api::SpanFields fields) {
    KeyBounds bounds;
    EXPECT_EQ(take_bounds(std::move(fields), bounds), "");
    EXPECT_EQ(complete_bounds({7, 0, "b", "\xff\x05"}, bounds), "");
    return bounds.start + ".." + bounds.end;
  };
  EXPECT_EQ(completed({}), "b..\xff\x05");
  EXPECT_EQ(completed({"", {}, {}}), "b..\xff\x05");
  EXPECT_EQ(completed({{}, "c", {}}), "c..\xff\x05");
  EXPECT_EQ(completed({{}, {}, "c"}), "b..c");
  EXPECT_EQ(completed({"\xff", {}, {}}), "\xff..") << "the snapshot lacks some of these keys";
}

TEST(SnapshotId, OfTheLongestPrefix_LeavesRoomForTheLongestKey) {
  KeyBounds span;
  EXPECT_EQ(take_span({std::string(limits::kKeyBytesMax, 'p'), {}, {}}, span), "");
  EXPECT_LT(kSnapshotIdBytesMax + base64_size(limits::kKeyBytesMax + 1) + 2 * limits::kKiB,
            limits::kHttpHeaderBytesMax);
}

TEST_F(HistoryRequestTest, WrongFeedRequests_SayWhatIsWrong) {
  for (const std::string& name : {std::string("-a"), std::string("%ff"), std::string(65, 'a')}) {
    expect_refusal("PUT", "/v1/feeds/" + name, "", 400, "the name of a feed");
    expect_refusal("GET", "/v1/feeds/" + name, "", 404, "no_such_feed");
  }
  expect_refusal("PUT", "/v1/feeds/f", R"({"user":"no body"})", 400, "the user of the feed");
  expect_refusal("POST", "/v1/feeds/f/ack", "{}", 400, "is missing");
  expect_refusal("POST", "/v1/feeds/f/ack", R"({"position":"1"})", 404, "no_such_feed");
}

TEST_F(HistoryRequestTest, WrongCheckpoints_SayWhatIsWrong) {
  for (const std::string interval : {"", "99ms", "0", "25h", "soon"}) {
    expect_refusal("GET", "/v1/watch?checkpoint=" + interval, "", 400, "from 100ms to 24h");
  }
  expect_refusal("GET", "/v1/watch?key=a&checkpoint=1s&from_index=3", "", 400, "combined");
  expect_refusal("GET", "/v1/watch?key=a&checkpoint=1s&confirm", "", 400, "combined");
  expect_refusal("GET", "/v1/groups/1/watch?checkpoint=1s", "", 400, "not a query parameter");
}

TEST_F(HistoryRequestTest, PostedPosition_StartsAWatchOfItsOwnSpanAndHistory) {
  for (const char* value : {"old", "new"}) {
    server_.cluster.apply(kFirstRangeGroup.value, kv::encode_put("a", value));  // 13 and 14.
  }
  const std::string body = position_body("keys", "a", "b", 13);
  const std::string events = post_watch("?prefix=a", body)->receive_until("\"etag\"");
  EXPECT_THAT(events, HasSubstr("id: 14\nevent: put\ndata: {\"key\":\"a\",\"value\":\"new\""));
  EXPECT_THAT(post_watch("?prefix=a", body, "Last-Event-ID: 12\r\n")->receive_until("\"etag\""),
              HasSubstr("\"old\""));
  expect_refusal("POST", "/v1/watch?start=a", body, 400, "not the id of an event for these keys");
  expect_refusal("POST", "/v1/watch?prefix=a", position_body("other", "a", "b", 11), 410,
                 "another cluster");
}

TEST_F(HistoryRequestTest, WatchWithoutCheckpoints_HasNoNewFields) {
  const auto client = post_watch("", "");
  EXPECT_THAT(client->receive_until("event: progress"), Not(HasSubstr("@")));
  ASSERT_EQ(server_.request("PUT", "/v1/kv/z?ttl=600", "v").status, 204);
  client->receive_until("event: put");
  EXPECT_THAT(client->receive_until("}"), Not(HasSubstr("expires_at")));
}

TEST(PostedWatch, PositionThatNoHeaderCanHold_IsServed) {
  TestServer server(RestOptions(), 1);
  std::vector<service::KeyRange> ranges;
  for (char last = 'a'; last <= 'f'; ++last) {
    ranges.push_back({GroupId(kFirstRangeGroup.value + ranges.size()), 2,
                      ranges.empty() ? "" : ranges.back().end,
                      last == 'f' ? "" : std::string(4'000, last)});
    server.cluster.add_range(ranges.back().id.value, ranges.back().start, ranges.back().end);
  }
  server.cluster.set_ranges(ranges);
  EXPECT_THAT(server.request("GET", "/v1/watch").body, HasSubstr("use POST /v1/watch"));
  const auto post = [&server](const std::string& body) {
    auto client = server.connect();
    client->send("POST /v1/watch HTTP/1.1\r\nHost: x\r\nContent-Length: " +
                 std::to_string(body.size()) + "\r\n\r\n" + body);
    return client;
  };
  const auto first = post("");
  first->receive_until("id: ");
  std::string id = first->receive_until("\n");
  id.pop_back();
  EXPECT_GT(id.size(), limits::kHttpHeaderBytesMax);
  server.cluster.apply(kFirstRangeGroup.value, kv::encode_put("a", "missed"));
  EXPECT_THAT(post("{\"position\":\"" + id + "\"}")->receive_until("\"etag\""),
              HasSubstr("missed"));
}

}  // namespace
}  // namespace multiraft::rest
