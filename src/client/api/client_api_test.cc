#include <gtest/gtest.h>

#include <deque>
#include <vector>

#include "client/api/history.h"
#include "client/api/retry.h"
#include "env/posix/posix_env.h"

namespace multiraft::client_api {
namespace {

client::Response success(std::string body) { return {200, {}, std::move(body), "node:1"}; }

client::Response refusal(int status, const std::string& code) {
  return {status,
          {{"Content-Type", "application/problem+json"}},
          R"({"code":")" + code + R"(","detail":"why"})",
          "node:1"};
}

/// Repeats its last response.
class ScriptedClient final : public client::Client {
 public:
  Result<client::Response> call(client::Request request, client::BodySink) override {
    targets.push_back(request.target);
    Result<client::Response> response = script.front();
    if (script.size() > 1) script.pop_front();
    return response;
  }

  std::deque<Result<client::Response>> script;
  std::vector<std::string> targets;
};

class TypedClientTest : public testing::Test {
 protected:
  MaybeFailure retry_feed(const Patience& patience) {
    return retry(*env_, patience, [&] { return send(client_, get_feed("f")).failure(); });
  }

  const std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  ScriptedClient client_;
};

TEST_F(TypedClientTest, AReplyHasTheStructAndTheWholeDocument) {
  client_.script = {success(R"({"state":"lost","later":1})")};
  const auto feed = send(client_, get_feed("a/b"));
  ASSERT_TRUE(feed);
  EXPECT_EQ(feed->state, "lost");
  EXPECT_TRUE(feed.document().as_object().contains("later"));
  EXPECT_EQ(client_.targets, std::vector<std::string>{"/v1/feeds/a%2Fb"});
}

TEST_F(TypedClientTest, AResponseOfAnotherShapeIsAPermanentFailure) {
  client_.script = {success("{}")};
  const auto feeds = send(client_, list_feeds());
  ASSERT_FALSE(feeds);
  EXPECT_EQ(feeds.status().code(), StatusCode::kInternal);
  EXPECT_FALSE(is_temporary(*feeds.failure()));
}

TEST_F(TypedClientTest, AFieldOfAnotherTypeIsMalformed) {
  for (const char* body :
       {R"({"feeds":7})", R"({"feeds":null})", R"({"feeds":[7]})", R"({"feeds":[{"state":7}]})"}) {
    client_.script = {success(body)};
    EXPECT_EQ(send(client_, list_feeds()).status().code(), StatusCode::kInternal) << body;
  }
  client_.script = {success(R"({"feeds":[{"state":null,"later":7},{}]})")};
  EXPECT_TRUE(send(client_, list_feeds()));
}

TEST_F(TypedClientTest, FollowsPageTokens) {
  client_.script = {success(R"({"snapshots":[{}],"next_page_token":"a+"})"),
                    success(R"({"snapshots":[{},{}]})")};
  size_t count = 0;
  EXPECT_FALSE(for_each_page(client_, list_snapshots(),
                             [&](const auto& page) { count += page.snapshots.size(); }));
  EXPECT_EQ(count, 3U);
  EXPECT_EQ(client_.targets.back(), "/v1/snapshots?page_token=a%2B");
}

TEST_F(TypedClientTest, TellsTemporaryFromPermanentFailures) {
  for (const int status : {408, 421, 429, 500, 502, 503, 504}) {
    EXPECT_TRUE(is_temporary(refusal(status, "any"))) << status;
  }
  for (const int status : {400, 401, 404, 409, 410, 507}) {
    EXPECT_FALSE(is_temporary(refusal(status, "any"))) << status;
  }
  EXPECT_FALSE(is_temporary(refusal(503, "upgrade_needed")));
  EXPECT_TRUE(is_temporary(Status(StatusCode::kUnknownOutcome, "lost")));
  EXPECT_FALSE(is_temporary(Status(StatusCode::kUnavailable, "alert certificate revoked")));
  EXPECT_FALSE(is_temporary(Status(StatusCode::kWrongNode, "another cluster")));
}

TEST_F(TypedClientTest, RetriesThroughAnOutageAndReportsItOnce) {
  client_.script = {refusal(500, "internal"), refusal(503, "no_leader"),
                    success(R"({"state":"active"})")};
  int outages = 0;
  EXPECT_FALSE(retry_feed({.on_outage = [&](const Failure&) { ++outages; }}));
  EXPECT_EQ(client_.targets.size(), 3U);
  EXPECT_EQ(outages, 1);
}

TEST_F(TypedClientTest, ReturnsTheLastFailureWhenItsPatienceEnds) {
  client_.script = {refusal(503, "no_leader")};
  EXPECT_TRUE(has_code(retry_feed({.attempts_max = 2}).value(), "no_leader"));
  EXPECT_EQ(client_.targets.size(), 2U);
  EXPECT_TRUE(has_code(retry_feed({.duration_ns = 0}).value(), "no_leader"));
  EXPECT_EQ(client_.targets.size(), 3U);
}

TEST_F(TypedClientTest, AStopEndsTheLoop) {
  client_.script = {refusal(503, "no_leader")};
  const auto stop = [] { return Status(StatusCode::kCancelled, "stopping"); };
  EXPECT_EQ(retry_feed({.check_running = stop}).value().status().code(), StatusCode::kCancelled);
}

}  // namespace
}  // namespace multiraft::client_api
