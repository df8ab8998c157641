#include "api/placement_json.h"

#include <gtest/gtest.h>

namespace multiraft::api {
namespace {

TEST(PlacementJson, Rule_ComesBackEqual) {
  const placement::Rule rule{
      "r", 2, "a", "\xff", 5, 1, {{"disk", "hdd", true}}, {"zone"}, "zone", {{"zone", "a"}},
      "/", 2};
  placement::Rule parsed;
  EXPECT_EQ(parse_rule_body("r", rule_text(rule), parsed), "");
  EXPECT_EQ(parsed, rule);
}

TEST(PlacementJson, Rule_LosesItsSpaces_AndHasOnlyLabelsThatNodesCanHave) {
  placement::Rule rule;
  ASSERT_EQ(
      parse_rule_body(
          "r", R"({"voters":1,"constraints":["disk != hdd"],"spread":["zone"," rack"]})", rule),
      "");
  const std::string text = rule_text(rule);
  EXPECT_NE(text.find(R"("constraints":["disk!=hdd"],"spread":["zone","rack"])"), std::string::npos)
      << text;
  for (const char* body : {R"({"constraints":["disk=\"ssd\""]})", R"({"leaders":["a b=c"]})",
                           R"({"spread":["a;b"]})"}) {
    EXPECT_NE(parse_rule_body("r", body, rule), "") << body;
  }
}

TEST(PlacementJson, PauseAndForce_AreSeparateRequests) {
  PlacementChange change;
  EXPECT_EQ(parse_placement_body(R"({"paused":false})", change), "");
  EXPECT_EQ(change.paused, false);
  EXPECT_EQ(parse_placement_body(R"({"force":true})", change), "");
  EXPECT_EQ(change.force, true);
  EXPECT_FALSE(change.paused.has_value());
}

TEST(PlacementJson, WrongBodies_AreRefused) {
  for (const char* body :
       {"", "[]", R"({"voters":0})", R"({"voters":-1})", R"({"voter":3})", R"({"id":"other"})",
        R"({"constraints":["ssd"]})", R"({"spread":"zone"})", R"({"start":"b","end":"a"})",
        R"({"start":"a","start_base64":"YQ"})", R"({"end_base64":"?"})", R"({"paused":1})",
        R"({"force":false})", R"({"force":true,"paused":false})", R"({"from":1})",
        R"({"from":1,"to":1})"}) {
    placement::Rule rule;
    service::MoveReplica move;
    PlacementChange change;
    EXPECT_NE(parse_rule_body("r", body, rule), "") << body;
    EXPECT_NE(parse_move_body(body, move), "") << body;
    EXPECT_NE(parse_placement_body(body, change), "") << body;
  }
}

}  // namespace
}  // namespace multiraft::api
