// The bodies and the errors of snapshots and feeds.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/json_body.h"
#include "api/problem.h"

namespace multiraft::api {
namespace {

using testing::HasSubstr;

TEST(SnapshotBody, Span_IsTextOrBase64) {
  SnapshotBody body;
  ASSERT_EQ(parse_snapshot_body(R"({"start":"a","end_base64":"_w","ttl":7})", body), "");
  EXPECT_EQ(body.span.prefix, std::nullopt);
  EXPECT_EQ(body.span.start, "a");
  EXPECT_EQ(body.span.end, "\xff");
  EXPECT_EQ(body.ttl_seconds, 7U);
  ASSERT_EQ(parse_snapshot_body("", body), "");
  EXPECT_EQ(body.span.start, std::nullopt);
  EXPECT_EQ(body.ttl_seconds, std::nullopt);
}

TEST(SnapshotBody, Mistakes_NameTheirField) {
  const std::pair<const char*, const char*> cases[] = {
      {R"({"prefx":"a"})", "\"prefx\" is not known"},
      {R"({"prefix":7})", "\"prefix\" is not a string"},
      {R"({"prefix":null})", "\"prefix\" is not a string"},
      {R"({"end":"a","end_base64":"Yg"})", "send only one"},
      {R"({"start_base64":"!"})", "\"start_base64\" is not base64"},
      {R"({"ttl":"5m"})", "\"ttl\" is not a whole number"},
      {R"({"ttl":-1})", "\"ttl\" is not a whole number"},
      {R"({"user":"shop"})", "\"user\" is not known"},
      {"[]", "not a JSON object"}};
  for (const auto& [text, message] : cases) {
    SnapshotBody body;
    EXPECT_THAT(parse_snapshot_body(text, body), HasSubstr(message));
  }
}

TEST(SnapshotBody, Renewal_CannotChangeTheSpan) {
  std::optional<uint64_t> ttl;
  EXPECT_EQ(parse_renewal_body(R"({"ttl":60})", ttl), "");
  EXPECT_EQ(ttl, 60U);
  EXPECT_THAT(parse_renewal_body(R"({"prefix":"a"})", ttl), HasSubstr("is not known"));
}

TEST(FeedBody, HasASpanAndAUser) {
  FeedBody body;
  ASSERT_EQ(parse_feed_body(R"({"prefix":"","user":"shop"})", body), "");
  EXPECT_EQ(body.span.prefix, "");
  EXPECT_EQ(body.user, "shop");
  EXPECT_THAT(parse_feed_body(R"({"ttl":5})", body), HasSubstr("is not known"));
}

TEST(FeedBody, Parts_AreAListOfKeys) {
  FeedBody body;
  ASSERT_EQ(parse_feed_body(R"({"parts":["a","b"],"user":"shop"})", body), "");
  EXPECT_THAT(body.parts, testing::ElementsAre("a", "b"));
  ASSERT_EQ(parse_feed_body(R"({"parts_base64":["/w=="]})", body), "");
  EXPECT_THAT(body.parts, testing::ElementsAre("\xff"));
  for (const auto text : {R"({"parts":"a"})", R"({"parts":[4]})", R"({"parts":[["a"]]})"}) {
    EXPECT_THAT(parse_feed_body(text, body), HasSubstr("is not a list of strings"));
  }
  EXPECT_THAT(parse_feed_body(R"({"parts":[],"parts_base64":[]})", body), HasSubstr("only one"));
  EXPECT_THAT(parse_feed_body(R"({"parts_base64":["*"]})", body), HasSubstr("not base64"));
}

TEST(ConsumerBody, Part_IsANumberThatDoesNotWrap) {
  ConsumerBody body;
  ASSERT_EQ(parse_consumer_body(R"({"part":4294967296})", ConsumerCall::kRead, body), "");
  EXPECT_EQ(body.part, UINT32_MAX);
  ASSERT_EQ(parse_consumer_body("{}", ConsumerCall::kOpen, body), "");
  EXPECT_EQ(body.part, std::nullopt);
  EXPECT_NE(parse_consumer_body(R"({"part":-1})", ConsumerCall::kAcknowledge, body), "");
}

TEST(PositionBody, Position_MayBeAbsentButNotEmpty) {
  std::string position;
  EXPECT_EQ(parse_position_body(R"({"position":"h:1"})", position), "");
  EXPECT_EQ(position, "h:1");
  EXPECT_EQ(parse_position_body("{}", position), "");
  EXPECT_EQ(position, "");
  EXPECT_THAT(parse_position_body(R"({"position":""})", position), HasSubstr("is empty"));
}

TEST(HistoryProblem, Reasons_HaveTheirStatusAndCode) {
  struct Case {
    StatusCode error;
    std::string_view reason;
    uint16_t status;
    std::string_view code;
  };
  for (const Case& each :
       {Case{StatusCode::kNotFound, "snapshot_expired", 410, "snapshot_expired"},
        Case{StatusCode::kNotFound, "compacted", 410, "compacted"},
        Case{StatusCode::kNotFound, "no_such_feed", 404, "no_such_feed"},
        Case{StatusCode::kInvalidArgument, "outside_snapshot", 400, "bad_request"},
        Case{StatusCode::kOverloaded, "pins", 429, "overloaded"},
        Case{StatusCode::kOverloaded, "holds", 429, "overloaded"}}) {
    const Problem problem = status_problem({each.error, "why", {}, each.reason}, NodeId(), true);
    EXPECT_EQ(problem.status, each.status) << each.reason;
    EXPECT_EQ(problem.code, each.code);
    EXPECT_EQ(problem.detail, "why");
    EXPECT_EQ(problem.retryable, each.status == 429) << each.reason;
    EXPECT_EQ(problem.resource, each.status == 429 ? each.reason : "");
  }
}

TEST(PositionInABody, LargerThanAValue_IsKeptWhole) {
  const std::string position(size_t{9} << 20, 'p');
  const std::string text = R"({"position":")" + position + R"("})";
  ConsumerBody body;
  ASSERT_EQ(parse_consumer_body(text, ConsumerCall::kRead, body), "");
  EXPECT_EQ(body.position.size(), position.size());
  std::string posted;
  ASSERT_EQ(parse_position_body(text, posted), "");
  EXPECT_EQ(posted.size(), position.size());
}

}  // namespace
}  // namespace multiraft::api
