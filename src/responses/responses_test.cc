#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>

#include "responses/all.h"
#include "responses/reader.h"
#include "responses/testing/filler.h"
#include "responses/writer.h"

namespace multiraft::responses {
namespace {

using ::testing::ElementsAre;

TEST(Responses, EveryField_IsReadAsItWasWritten) {
  AllResponses::for_each([]<class Response>(const Response& empty) {
    for (const Response& response : {empty, filled<Response>("a\"\n"), filled<Response>("\xff")}) {
      const std::string text = json_text(response);
      EXPECT_TRUE(parse_json(text).is_object()) << text;
      EXPECT_EQ(json_text(from_text<Response>(text)), text);
    }
  });
}

TEST(Responses, UnknownFields_AreIgnored) {
  AllResponses::for_each([]<class Response>(const Response&) {
    const std::string text = json_text(filled<Response>("a"));
    const std::string later = R"({"later":{"id":[null,-1.5]},)" + text.substr(1);
    EXPECT_EQ(json_text(from_text<Response>(later)), text);
  });
}

TEST(Responses, FieldsOfOtherTypes_CountAsMissing) {
  AllResponses::for_each([]<class Response>(const Response& empty) {
    for (const char* wrong : {"null", "-1", "1.5", "1e30"}) {
      json::value document = parse_json(json_text(filled<Response>("a")));
      for (auto& field : document.as_object()) {
        field.value() = json::parse(field.value().is_double() ? "true" : wrong);
      }
      EXPECT_EQ(json_text(from_json<Response>(document)), json_text(empty)) << wrong;
    }
    for (const char* text : {"", "[]", "<html>", R"({"id":"1")"}) {
      EXPECT_EQ(json_text(from_text<Response>(text)), json_text(empty)) << text;
    }
  });
}

TEST(Responses, AreWrittenAsTheInterfacePromises) {
  EXPECT_EQ(body_text(Range{.id = UINT64_MAX, .start = "\xff", .version = 2}),
            R"({"id":"18446744073709551615","start_base64":"/w==","end":"","version":2,)"
            R"("leader":null,"members":[]})"
            "\n");
  EXPECT_THAT(json_text(Group{.id = 7}), testing::StartsWith(R"({"id":7,)"));
  EXPECT_THAT(json_text(Group{.id = kFirstRangeGroup.value}),
              testing::StartsWith(R"({"id":"4611686018427387904",)"));
  const auto result_at = [](size_t i) {
    return i == 0 ? OperationResult<Borrowed>{.add = AddResult<Borrowed>()}
                  : OperationResult<Borrowed>{.deletion = DeleteResult{true}};
  };
  EXPECT_EQ(json_text(TransactionResult<Borrowed>{true, 9, {2, result_at}}),
            R"({"succeeded":true,"index":"9","results":[{"add":{}},{"delete":{"deleted":true}}]})");
}

TEST(Responses, Reals_KeepTheirNotations) {
  EXPECT_EQ(json_text(NodeLoad{0.5}), R"({"cpu":5E-1})");
  EXPECT_EQ(json_text(TrafficSample{12.5, 0, {}}),
            R"({"requests_per_s":12.5,"errors_per_s":0,"p99_ms":null})");
  EXPECT_EQ(from_text<TrafficSample>(R"({"requests_per_s":7})").requests_per_s, 7.0);
}

TEST(Responses, LongerThanTheWritersBuffer_AreWhole) {
  ZoneHealth zone;
  for (uint64_t i = 0; i < 300; ++i) {
    zone.nodes.push_back(UINT64_MAX >> (i % 64));
    ASSERT_EQ(from_text<ZoneHealth>(json_text(zone)).nodes, zone.nodes);
  }
}

TEST(Responses, OfOlderReleases_LeaveNewerMembersEmpty) {
  const auto feed = from_text<Feed>(
      R"({"name":"f","prefix":"a","start":"a","end":"b","user":"","state":"active",)"
      R"("history_bytes":5,"lag_seconds":0})");
  EXPECT_EQ(feed.span.end, "b");
  EXPECT_EQ(feed.history_bytes, 5U);
  EXPECT_EQ(feed.compact, std::nullopt);
  const auto health = from_text<Health>(R"({"status":"degraded","reasons":["why"]})");
  EXPECT_THAT(health.reasons, ElementsAre("why"));
  EXPECT_TRUE(health.problems.empty());
  EXPECT_FALSE(health.backup.value.has_value());
}

TEST(Responses, UnknownWord_IsKept) {
  EXPECT_EQ(from_text<Feed>(R"({"state":"paused"})").state, "paused");
}

TEST(Responses, Number_IsExactWithOrWithoutQuotes) {
  EXPECT_EQ(from_text<Group>(R"({"id":"18446744073709551615"})").id, UINT64_MAX);
  EXPECT_EQ(from_text<Group>(R"({"id":18446744073709551615})").id, UINT64_MAX);
  for (const char* wrong : {"18446744073709551616", "", "7 ", "-7"}) {
    EXPECT_EQ(number_in(json::object{{"id", wrong}}, "id"), std::nullopt) << wrong;
  }
}

TEST(Responses, DamagedBoundary_IsNotTakenForTheEndOfTheKeyspace) {
  using Span = DeletedSpan<Owned>;
  EXPECT_EQ(from_text<Span>(R"({"end":""})").end, "");
  for (const char* text : {R"({"end_base64":""})", R"({"end_base64":"!"})", R"({"end":null})"}) {
    EXPECT_EQ(from_text<Span>(text).end, std::nullopt) << text;
  }
}

TEST(Responses, List_KeepsItsPositions_AndHasALimit) {
  const auto results = from_text<TransactionResult<Owned>>(R"({"results":[7,{"put":{}}]})").results;
  ASSERT_EQ(results.size(), 2U);
  EXPECT_TRUE(results[1].put.has_value());
  json::object document;
  document["backups"] = json::array(kListedObjectsMax + 1, json::object());
  EXPECT_TRUE(from_json<BackupRecords>(document).backups.empty());
}

}  // namespace
}  // namespace multiraft::responses
