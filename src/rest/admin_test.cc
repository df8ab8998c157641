// Requests that change groups, members and nodes, over real sockets. The test decides the results.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <boost/json/value.hpp>

#include "rest/operation_text.h"
#include "rest/testing/fake_service.h"

namespace multiraft::rest {
namespace {

namespace json = boost::json;
using service::OperationId;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class AdminTest : public ::testing::Test {
 protected:
  void expect_problem(const Answer& answer, int status, const char* code) {
    EXPECT_EQ(answer.status, status) << answer.body;
    if (answer.status != status) return;
    EXPECT_EQ(json::parse(answer.body).at("code").as_string(), code);
  }
  /// The only call since the last one was taken.
  std::string call() {
    const std::vector<std::string> calls = s_.cluster.calls();
    const std::string last = calls.size() > seen_ ? calls[seen_] : "none";
    seen_ = calls.size();
    return last;
  }

  TestServer s_;
  size_t seen_ = 0;
};

TEST_F(AdminTest, Changes_ReachTheClusterAsTheyAreMeant) {
  const std::tuple<const char*, const char*, const char*, int, const char*> cases[] = {
      {"DELETE", "/v1/groups/1", "", 204, "delete 1 wait 30"},
      {"DELETE", "/v1/groups/1?wait=0s", "", 204, "delete 1 wait 0"},
      {"PUT", "/v1/groups/1/members", R"([1,{"id":2,"type":"learner"}])", 200,
       "change 1 whole 1v 2l wait 30"},
      {"POST", "/v1/groups/1/members?force", R"({"id":2})", 200, "change 1 2v wait 30 force"},
      {"DELETE", "/v1/groups/1/members/2?wait=2m", "", 200, "change 1 2- wait 120"},
      {"DELETE", "/v1/nodes/3", "", 200, "remove node 3 wait 30"},
      {"POST", "/v1/nodes/3/drain", "", 200, "drain 3 wait 30"},
      {"DELETE", "/v1/nodes/3/drain", "", 200, "undrain 3 wait 30"},
      {"POST", "/v1/groups/1/snapshot", "", 200, "snapshot 1"},
      {"POST", "/v1/unsafe/recover", R"({"lost":[2,3]})", 200, "recover without 2 3"},
  };
  for (const auto& [method, target, body, status, expected] : cases) {
    const Answer answer = s_.request(method, target, body);
    EXPECT_EQ(answer.status, status) << target << answer.body;
    EXPECT_EQ(call(), expected);
  }
}

TEST_F(AdminTest, Recovery_ShowsItsPlan) {
  const Answer answer = s_.request("POST", "/v1/unsafe/recover", R"({"lost":[2],"dry_run":true})");
  EXPECT_EQ(json::parse(answer.body), json::parse(R"({"dry_run":true,"gone":["9"],"groups":[
      {"id":"7","survivor":1,"last_term":"3","last_index":"20","lost":[2]}],
      "complete":true,"removed":[],"emptied":[]})"));
  EXPECT_EQ(call(), "plan recovery without 2");
  for (const char* body :
       {"{}", R"({"lost":2})", R"({"lost":[0]})", R"({"lost":[2],"dry":true})"}) {
    expect_problem(s_.request("POST", "/v1/unsafe/recover", body), 400, "bad_request");
  }
}

TEST(RecoveryText, PlanThatCanStillChange_IsMarked) {
  service::RecoveryAnswer answer;
  answer.plan.groups.emplace_back().is_provisional = true;
  EXPECT_EQ(
      json::parse(recovery_text(answer, /*dry_run=*/true)).at("groups").at(0).at("provisional"),
      true);
}

TEST(RecoveryText, KeysThatReturnToTheirFormerRange_AreListed) {
  service::RecoveryAnswer answer;
  answer.plan.gaps.push_back({"m", "t"});
  answer.plan.gaps.back().heir = GroupId(7);
  const json::value text = json::parse(recovery_text(answer, /*dry_run=*/true));
  EXPECT_EQ(text.at("inherited"), json::parse(R"([{"start":"m","end":"t"}])"));
  EXPECT_EQ(text.at("emptied"), json::array());
}

TEST_F(AdminTest, RebuiltRegistry_SaysWhatItHasLearnt) {
  const Answer answer = s_.request("POST", "/v1/unsafe/rebuild-registry", "");
  EXPECT_EQ(json::parse(answer.body), json::parse(R"({"dry_run":false,"silent":[3],"overlaps":[],
      "holes":[{"start":"","end":"a"}],"groups":[{"id":"4611686018427387904","version":2,
      "keys":{"start":"a","end":""},"nodes":[1]}]})"));
  EXPECT_EQ(call(), "rebuild registry");
  EXPECT_EQ(s_.request("POST", "/v1/unsafe/rebuild-registry", R"({"dry_run":true})").status, 200);
  EXPECT_EQ(call(), "plan registry");
}

TEST_F(AdminTest, Role_IsChangedForMembersOnly) {
  EXPECT_EQ(s_.request("PATCH", "/v1/groups/1/members/2", R"({"type":"learner"})").status, 200);
  EXPECT_THAT(s_.cluster.calls(), testing::Contains("change 1 2l wait 30"));
  expect_problem(s_.request("PATCH", "/v1/groups/1/members/99", R"({"type":"learner"})"), 404,
                 "no_such_member");
}

TEST_F(AdminTest, ChangeThatGoesOn_Is202WithItsOperation) {
  s_.cluster.set_change_answer({OperationId(12), true, {}});
  for (const char* target : {"/v1/groups/1", "/v1/groups/1/members/2", "/v1/nodes/3"}) {
    const Answer answer = s_.request("DELETE", target);
    EXPECT_EQ(answer.status, 202);
    EXPECT_EQ(answer.header("location"), "/v1/operations/12");
    EXPECT_EQ(answer.body, "{\"operation\":\"12\"}\n");
  }
}

TEST_F(AdminTest, NewGroup_Is201WithItsPlace) {
  service::NewGroupResult made{{service::RegistryCode::kOk, true, GroupId(9), {}}, true};
  s_.cluster.set_change_answer({{}, false, {made}});
  Answer answer = s_.request("POST", "/v1/groups", R"({"members":[1,2]})");
  EXPECT_EQ(answer.status, 201);
  EXPECT_EQ(answer.header("location"), "/v1/groups/9");
  EXPECT_EQ(call(), "create 0: 1v 2v wait 30");
  made.outcome.created = false;
  s_.cluster.set_change_answer({{}, false, {made}});
  EXPECT_EQ(s_.request("POST", "/v1/groups", R"({"id":9,"members":[1,2]})").status, 200);
  made.has_leader = false;
  s_.cluster.set_change_answer({{}, false, {made}});
  answer = s_.request("POST", "/v1/groups", R"({"id":9,"members":[1,2]})");
  EXPECT_EQ(answer.status, 202);
  EXPECT_EQ(answer.header("location"), "/v1/groups/9");
}

TEST_F(AdminTest, ListOfGroups_SaysWhatCameOfEach) {
  s_.cluster.set_change_answer(
      {{},
       false,
       {{{service::RegistryCode::kOk, true, GroupId(9), {}}, true},
        {{service::RegistryCode::kConflict, false, GroupId(10), "exists"}, false},
        {{service::RegistryCode::kInvalid, false, GroupId(11), "node 9"}, false}}});
  const Answer answer = s_.request("POST", "/v1/groups", R"([{"members":[1]}])");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.body, R"([{"id":9,"status":201},{"id":10,"status":409,"detail":"exists"},)"
                         R"({"id":11,"status":400,"detail":"node 9"}])"
                         "\n");
}

TEST_F(AdminTest, OperationInTheWay_IsNamed) {
  service::Error error{StatusCode::kConflict, "wait", {}};
  error.reason = "change_in_progress";
  error.operation = 12;
  s_.cluster.fail_with(error);
  const Answer answer = s_.request("DELETE", "/v1/groups/1/members/2");
  expect_problem(answer, 409, "change_in_progress");
  EXPECT_EQ(json::parse(answer.body).at("operation"), "12");
}

TEST_F(AdminTest, WrongRequests_ReachNobody) {
  const std::tuple<const char*, const char*, const char*> cases[] = {
      {"POST", "/v1/groups", "{}"},
      {"PUT", "/v1/groups/1/members", "[]"},
      {"POST", "/v1/groups/1/members", "[1]"},
      {"PATCH", "/v1/groups/1/members/2", "{}"},
      {"DELETE", "/v1/groups/1?wait=301s", ""},
      {"DELETE", "/v1/groups/1?wait=soon", ""},
      {"DELETE", "/v1/nodes/3?force=maybe", ""},
      {"DELETE", "/v1/groups/1?force", ""},
  };
  for (const auto& [method, target, body] : cases) {
    expect_problem(s_.request(method, target, body), 400, "bad_request");
  }
  expect_problem(s_.request("DELETE", "/v1/nodes/x"), 404, "no_such_node");
  expect_problem(s_.request("GET", "/v1/operations/x"), 404, "no_such_operation");
  EXPECT_THAT(s_.cluster.calls(), IsEmpty());
}

TEST_F(AdminTest, Operations_AreListedByPages) {
  service::OperationRecord operation;
  operation.id = OperationId(5);
  operation.group = GroupId(7);
  operation.started_ms = 1'000;
  operation.steps_total = 4;
  operation.steps_left = 1;
  operation.left = {{GroupId(7), NodeId(2), service::Place::kVoter, service::Place::kNone}};
  s_.cluster.add_operation(operation);
  operation.id = OperationId(8);
  operation.state = service::OperationState::kFailed;
  operation.detail = "why";
  s_.cluster.add_operation(operation);
  const json::value page = json::parse(s_.request("GET", "/v1/operations?limit=1").body);
  const json::value first = page.at("operations").as_array().at(0);
  EXPECT_EQ(first.at("id"), "5");
  EXPECT_EQ(first.at("kind"), "change_members");
  EXPECT_EQ(first.at("state"), "running");
  EXPECT_EQ(first.at("progress"), 0.75);
  EXPECT_THAT(std::string(first.at("detail").as_string()), HasSubstr("node 2"));
  EXPECT_EQ(page.at("next_page_token"), "6");
  const json::value rest = json::parse(s_.request("GET", "/v1/operations?page_token=6").body);
  EXPECT_EQ(rest.at("operations").as_array().at(0).at("detail"), "why");
  const json::value one = json::parse(s_.request("GET", "/v1/operations/8?wait=1s").body);
  EXPECT_EQ(one.at("state"), "failed");
  EXPECT_EQ(s_.request("DELETE", "/v1/operations/8").status, 200);
  EXPECT_THAT(s_.cluster.calls(), testing::Contains("cancel 8 wait 30"));
}

TEST_F(AdminTest, Node_IsShownAlone) {
  const Answer answer = s_.request("GET", "/v1/nodes/7");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(json::parse(answer.body).at("id").to_number<int>(), 7);
  expect_problem(s_.request("GET", "/v1/nodes/99"), 404, "no_such_node");
}

}  // namespace
}  // namespace multiraft::rest
