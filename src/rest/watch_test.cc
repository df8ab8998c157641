// /v1/groups/{group}/watch over real sockets.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/coverage.h"
#include "base/range_groups.h"
#include "kv/command.h"
#include "rest/testing/fake_service.h"

namespace multiraft::rest {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class WatchStreamTest : public ::testing::Test {
 protected:
  explicit WatchStreamTest(service::HistoryLimits history = {})
      : s_({}, 2, /*asynchronous=*/true, history) {}

  std::unique_ptr<TestClient> watch(const std::string& query, const std::string& headers = "") {
    auto client = s_.connect();
    client->send("GET /v1/groups/1/watch" + query + " HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n");
    return client;
  }
  void put(const std::string& key, const std::string& value) {
    s_.cluster.apply(1, kv::encode_put(key, value));
  }

  TestServer s_;
};

TEST_F(WatchStreamTest, Changes_AreEvents) {
  const auto client = watch("?prefix=a");
  const std::string head = client->receive_until("event: progress\ndata: {}\n\n");
  EXPECT_THAT(head, StartsWith("HTTP/1.1 200 OK\r\n"));
  EXPECT_THAT(head, HasSubstr("Content-Type: text/event-stream; charset=utf-8\r\n"));
  EXPECT_THAT(head, HasSubstr("X-Accel-Buffering: no\r\n"));
  EXPECT_THAT(head, HasSubstr("id: 0\n"));
  put("b", "not asked for");
  put("a", "1\n2");
  EXPECT_THAT(client->receive_until("\n\n"),
              HasSubstr("id: 12\nevent: put\ndata: "
                        R"({"key":"a","value":"1\u000a2","etag":"12"})"
                        "\n\n"));
  s_.cluster.apply(1, kv::encode_delete("a"));
  EXPECT_THAT(client->receive_until("\n\n"),
              HasSubstr("id: 13\nevent: delete\ndata: {\"key\":\"a\",\"etag\":\"13\"}\n\n"));
}

TEST_F(WatchStreamTest, BrokenConnection_IsContinuedBehindTheLastEvent) {
  for (int i = 0; i < 4; ++i) put("k", std::to_string(i));  // 11 to 14.
  EXPECT_THAT(watch("?key=k&from_index=12")->receive_until("\n\n"), HasSubstr("id: 13\n"));
  const auto client = watch("?key=k&from_index=11", "Last-Event-ID: 13\r\n");
  EXPECT_THAT(client->receive_until("\n\n"), HasSubstr("id: 14\n"));
}

TEST_F(WatchStreamTest, ChangesOfOneEntry_AreAllRepeatedAfterAnyButTheLast) {
  put("a", "1");
  put("b", "2");
  s_.cluster.apply(1, kv::encode_delete_range("a", "c", {}));  // 13.
  EXPECT_THAT(watch("?from_index=12")->receive_until("event: progress"),
              HasSubstr("id: 12\nevent: delete\ndata: {\"key\":\"a\",\"etag\":\"13\"}\n\n"
                        "id: 13\nevent: delete\ndata: {\"key\":\"b\",\"etag\":\"13\"}\n\n"));
}

TEST_F(WatchStreamTest, IndexBeyondTheLog_IsNotConfirmed) {
  put("k", "1");  // 11.
  const auto client = watch("?from_index=12");
  const std::string head = client->receive_until("event: progress\ndata: {}\n\n");
  EXPECT_THAT(head, Not(HasSubstr("id: ")));
  put("k", "2");
  put("k", "3");
  const std::string first = client->receive_until("\n\n");
  EXPECT_THAT(first, HasSubstr("\nid: 13\nevent: put"));
}

TEST_F(WatchStreamTest, ClientsOfOneKey_GetTheSameEvents) {
  const auto one = watch("?key=a");
  const auto all = watch("");
  one->receive_until("\n\n");
  all->receive_until("\n\n");
  for (const std::string value : {"1", "2"}) {
    put("a", value);
    put("b", value);
    const std::string of_a = R"({"key":"a","value":")" + value + R"(",)";
    EXPECT_THAT(one->receive_until("\n\n"), HasSubstr(of_a));
    EXPECT_THAT(all->receive_until("\n\n"), HasSubstr(of_a));
    EXPECT_THAT(all->receive_until("\n\n"), HasSubstr(R"({"key":"b","value":")" + value));
  }
}

TEST_F(WatchStreamTest, Mistakes_AreRefused) {
  for (const char* query : {"?key=a&prefix=b", "?key=", "?from_index=x", "?from=1"}) {
    EXPECT_EQ(watch(query)->receive().status, 400) << query;
  }
  EXPECT_EQ(watch("?key=" + std::string(limits::kKeyBytesMax + 1, 'k'))->receive().status, 400);
  EXPECT_EQ(watch("", "Last-Event-ID: x\r\n")->receive().status, 400);
  EXPECT_EQ(s_.request("GET", "/v1/groups/77/watch").status, 404);
  EXPECT_EQ(s_.request("HEAD", "/v1/groups/1/watch").header("content-type"),
            "text/event-stream; charset=utf-8");
}

TEST_F(WatchStreamTest, Drain_EndsTheStream) {
  const auto client = watch("");
  client->receive_until("\n\n");
  s_.server().begin_drain();
  EXPECT_THAT(client->receive_all(), HasSubstr("0\r\n\r\n"));
}

TEST_F(WatchStreamTest, ClientThatDoesNotRead_IsToldSo) {
  const std::string value(512 * 1'024, 'x');
  // More data than fits into the sockets between client and server.
  for (int i = 0; i < 64; ++i) put("k", value);
  const auto client = watch("?from_index=10", "Connection: close\r\n");
  EXPECT_THAT(client->receive_until("event: put"), HasSubstr("id: 11\nevent: put"));
  // Only changes that arrive while the server is still sending count against the client.
  for (int i = 0; i < 8; ++i) put("k", value);
  EXPECT_THAT(client->receive_all(), HasSubstr("\nevent: lagging\ndata: {}\n\n\r\n0\r\n\r\n"));
}

/// One worker, and ranges with these borders.
std::unique_ptr<TestServer> server_with_ranges(const std::vector<std::string>& borders) {
  auto server = std::make_unique<TestServer>(RestOptions(), 1);
  std::vector<service::KeyRange> ranges;
  for (size_t i = 0; i <= borders.size(); ++i) {
    ranges.push_back({GroupId(kFirstRangeGroup.value + i), 2, i > 0 ? borders[i - 1] : "",
                      i < borders.size() ? borders[i] : ""});
    server->cluster.add_range(ranges.back().id.value, ranges.back().start, ranges.back().end);
  }
  server->cluster.set_ranges(ranges);
  return server;
}

TEST(MergedStream, PositionThatNoHeaderCanHold_IsRefused) {
  std::vector<std::string> borders;
  for (const char c : {'a', 'b', 'c', 'd'}) borders.emplace_back(3'000, c);
  const Answer answer = server_with_ranges(borders)->request("GET", "/v1/watch");
  EXPECT_EQ(answer.status, 409);
  EXPECT_THAT(answer.body, HasSubstr("divide the keys"));
}

TEST(MergedStream, WithoutMemory_WaitsInsteadOfEnding) {
  const auto server = server_with_ranges({"m"});
  const auto client = server->connect();
  client->send("GET /v1/watch HTTP/1.1\r\nHost: x\r\n\r\n");
  client->receive_until("event: progress");
  auto others = MemoryCharge::take(server->budget(0),
                                   http::Limits().held_bytes_per_worker_max - 64 * limits::kKiB);
  ASSERT_NE(others, nullptr);
  const auto waits = [] { return CoverageMark::hits_of("watch waits for memory"); };
  const uint64_t before = waits();
  server->cluster.apply(kFirstRangeGroup.value,
                        kv::encode_put("a", std::string(limits::kMiB, 'v')));
  for (int i = 0; i < 1'000 && waits() == before; ++i) server->request("GET", "/livez");
  ASSERT_GT(waits(), before);
  others.reset();
  EXPECT_TRUE(client->receive_until("\"etag\"").ends_with("vvv\",\"etag\""));
}

class CompactedWatchTest : public WatchStreamTest {
 protected:
  CompactedWatchTest() : WatchStreamTest({10, limits::kMiB, limits::kMiB}) {}
};

TEST_F(CompactedWatchTest, HistoryThatIsGone_Is410) {
  for (int i = 0; i < 2'000; ++i) put("k", "v");
  const Answer answer = watch("?from_index=11")->receive();
  EXPECT_EQ(answer.status, 410);
  EXPECT_THAT(answer.body, HasSubstr(R"("code":"compacted")"));
  EXPECT_THAT(watch("?from_index=2009")->receive_until("\n\n"), HasSubstr("id: 2010\nevent: put"));
}

}  // namespace
}  // namespace multiraft::rest
