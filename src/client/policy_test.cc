// Replays clients/policy.json, and checks that a call acts on the decisions.

#include "client/policy.h"

#include <gtest/gtest.h>

#include <boost/json.hpp>
#include <fstream>
#include <iterator>
#include <set>

#include "client/testing/scripted_server.h"

namespace multiraft::client::testing {
namespace {

namespace json = boost::json;

json::object with_fields_of(json::object base, const json::value& changes) {
  for (const auto& field : changes.as_object()) base[field.key()] = field.value();
  return base;
}

class PolicyFacts {
 public:
  explicit PolicyFacts(json::object fields) : fields_(std::move(fields)) {}

  bool flag(const char* name) const { return fields_.at(name).as_bool(); }
  int64_t number(const char* name) const { return fields_.at(name).as_int64(); }
  int64_t ns(const char* name) const { return number(name) * env::kMillisecond; }
  std::string_view text(const char* name) const { return fields_.at(name).as_string(); }

 private:
  const json::object fields_;
};

class PolicyTest : public CallerFixture {
 protected:
  /// Returns null for a decision that this test does not know.
  json::value decide(std::string_view decision, const PolicyFacts& facts) {
    if (decision == "refusal") return refusal(facts);
    if (decision == "failure") return failure(facts);
    if (decision == "hedge") return hedge(facts);
    if (decision == "leaving") return leaving(facts);
    if (decision == "send") {
      const int64_t left_ns = facts.ns("left_ms");
      return field("may_send",
                   policy::time_to_retry_ns(left_ns, facts.ns("elapsed_ms") + left_ns) > 0);
    }
    if (decision == "node_timeout") {
      return field("timeout_ms", policy::node_timeout_ms(facts.ns("left_ms")));
    }
    if (decision == "pause") {
      const auto failures = static_cast<uint32_t>(facts.number("failures"));
      return time("pause_ms", policy::pause_ns(failures, facts.text("retry_after")));
    }
    if (decision == "room") {
      return field("may_hedge", policy::has_room(static_cast<size_t>(facts.number("open"))));
    }
    if (decision == "overtaking") {
      return field("loses_requests", policy::shows_loss(facts.ns("took_ms"), facts.ns("silent_ms"),
                                                        facts.flag("is_same_address")));
    }
    if (decision == "usual_time") {
      return time("usual_ms", policy::usual_time_ns(facts.ns("usual_ms"), facts.ns("took_ms")));
    }
    if (decision != "limit") return nullptr;
    const std::map<std::string_view, int64_t> limits = {{"probe_after_ms", policy::kProbeAfterNs},
                                                        {"down_after_ms", policy::kDownAfterNs},
                                                        {"trial_ms", policy::kTrialNs},
                                                        {"loss_memory_ms", policy::kLossMemoryNs}};
    return time("value", limits.at(facts.text("name")));
  }

  ScriptedServer& serve_with_time(const std::string& host, std::vector<std::string> answers) {
    ScriptedServer& node = serve(host, std::move(answers));
    node.probe_fields = "Multiraft-Time: 7000000\r\n";
    return node;
  }

 private:
  static json::object field(const char* name, json::value value) {
    json::object result;
    result[name] = std::move(value);
    return result;
  }
  static json::object time(const char* name, int64_t ns) {
    return field(name, ns / env::kMillisecond);
  }

  static json::object refusal(const PolicyFacts& facts) {
    const policy::Reaction reaction =
        policy::on_refusal({.status = static_cast<int>(facts.number("status")),
                            .code = facts.text("code"),
                            .outcome = facts.text("outcome"),
                            .is_write = facts.flag("is_write"),
                            .has_new_credentials = facts.flag("has_new_credentials")});
    const std::map<policy::Action, const char*> names = {
        {policy::Action::kRetry, "retry"},
        {policy::Action::kRedirect, "redirect"},
        {policy::Action::kEnd, "end"},
        {policy::Action::kAwaitOthers, "await_others"}};
    return {{"action", names.at(reaction.action)},
            {"is_in_doubt", reaction.is_in_doubt},
            {"needs_new_connection", reaction.needs_new_connection}};
  }

  static json::object hedge(const PolicyFacts& facts) {
    return time("after_ms",
                policy::hedge_after_ns({.timeout_ns = facts.ns("timeout_ms"),
                                        .hedges = static_cast<uint32_t>(facts.number("hedges")),
                                        .usual_ns = facts.ns("usual_ms"),
                                        .is_connected = facts.flag("was_sent"),
                                        .is_proxy = facts.flag("is_proxy"),
                                        .loses_requests = facts.flag("loses_requests"),
                                        .has_stalled = facts.flag("has_stalled"),
                                        .is_down = facts.flag("are_all_down"),
                                        .is_ready = facts.number("heard_ms") > 0,
                                        .is_heavy = facts.number("body_bytes") > 65'536,
                                        .is_long_work = facts.flag("is_long_work")}));
  }

  static json::object leaving(const PolicyFacts& facts) {
    const policy::Avoidance avoidance =
        policy::on_leaving({.is_silent = facts.flag("is_silent"),
                            .waited_ns = facts.ns("waited_ms"),
                            .last_pause_ns = facts.ns("last_pause_ms"),
                            .is_avoided = facts.flag("is_avoided"),
                            .used_ns = facts.ns("used_ms")});
    return {{"has_stalled", avoidance.has_stalled},
            {"pause_ms", avoidance.pause_ns / env::kMillisecond}};
  }

  /// An attempt reports its doubt in its status, so these cases need a whole call. The second
  /// endpoint refuses the retry, which leaves the doubt as the first attempt has left it.
  json::object failure(const PolicyFacts& facts) {
    const std::string other = "Multiraft-Cluster: 8\r\n";
    const std::map<std::string_view, std::string> answers = {
        {"broken", ScriptedServer::kBreak},
        {"not_a_node", answer(502)},
        {"other_request", answer(204, "", "X-Request-Id: another\r\n")},
        {"refused_by_other_cluster", answer(421, "", other)},
        {"served_by_other_cluster", answer(204, "", other)}};
    const std::string first = "first" + std::to_string(++calls_);
    const std::string second = "second" + std::to_string(calls_);
    const std::string fields = "Multiraft-Cluster: 7\r\nMultiraft-Time: 7000000\r\n";
    if (facts.text("cause") != "unreachable") {
      serve(first, {answers.at(facts.text("cause"))}).probe_fields = fields;
    }
    ScriptedServer& refusing = serve(second, {problem(403)});
    refusing.probe_fields = fields;
    Options options;
    options.cluster_id = "7";
    connect_to({first, second}, options);
    const auto result = call(facts.flag("is_write") ? put_once() : get());
    EXPECT_EQ(refusing.requests.size(), 1U);
    return field("is_in_doubt", result.status().code() == StatusCode::kUnknownOutcome);
  }

  int calls_ = 0;
};

TEST_F(PolicyTest, EveryCaseOfTheTable_IsDecidedAsItSays_OrHasAReasonToDiffer) {
  std::ifstream file(MULTIRAFT_POLICY_TABLE);
  const json::value table = json::parse(std::string(std::istreambuf_iterator<char>(file), {}));
  std::set<std::string> reasons;
  const auto is_lacking = [&](const json::value& part) {
    const json::value* note = part.as_object().if_contains("cpp");
    const json::value* reason = note != nullptr ? note->as_object().if_contains("lacks") : nullptr;
    if (reason != nullptr) reasons.emplace(reason->as_string());
    return reason != nullptr;
  };
  for (const auto& entry : table.at("decisions").as_object()) {
    const json::object& decision = entry.value().as_object();
    if (is_lacking(entry.value())) continue;
    for (const json::value& rule : decision.at("rules").as_array()) {
      if (is_lacking(rule)) continue;
      for (const json::value& row : rule.at("cases").as_array()) {
        if (is_lacking(row)) continue;
        SCOPED_TRACE(std::string(entry.key()) + " " + json::serialize(row));
        json::object expected = with_fields_of(decision.at("then").as_object(), row.at("then"));
        if (const json::value* omitted = decision.if_contains("cpp_omits")) {
          for (const auto& output : omitted->as_object()) {
            expected.erase(output.key());
            reasons.emplace(output.value().as_string());
          }
        }
        if (const json::value* note = row.as_object().if_contains("cpp")) {
          const json::object own = with_fields_of(expected, note->at("then"));
          EXPECT_TRUE(own != expected) << "the case needs no note";
          expected = own;
          reasons.emplace(note->at("because").as_string());
        }
        const PolicyFacts facts(with_fields_of(decision.at("if").as_object(), row.at("if")));
        const json::value decided = decide(entry.key(), facts);
        EXPECT_TRUE(decided == json::value(expected)) << json::serialize(decided);
      }
    }
  }
  std::set<std::string> explained;
  for (const auto& each : table.at("cpp_differences").as_object()) explained.emplace(each.key());
  EXPECT_EQ(reasons, explained);
}

TEST_F(PolicyTest, RequestThatTookTooLongToArrive_IsRetried) {
  serve("a", {problem(408), answer(204)});
  connect_to({"a"});
  EXPECT_EQ(call(put())->status, 204);
}

TEST_F(PolicyTest, InternalError_IsRetried_OnlyIfThatIsSafe) {
  serve_with_time("a", {problem(500, "unknown"), problem(500, "unknown"), answer(204)});
  connect_to({"a"});
  EXPECT_EQ(call(put())->status, 500);
  EXPECT_EQ(call(put_once())->status, 204);
}

TEST_F(PolicyTest, OnlyEndpoint_GetsANewConnectionAfter503_ButNotAfter429) {
  const ScriptedServer& balancer = serve("a", {problem(429), problem(503), answer(200)});
  connect_to({"a"});
  EXPECT_EQ(call(get())->status, 200);
  EXPECT_EQ(balancer.connections, 2U);
}

TEST_F(PolicyTest, SlowRejection_DoesNotDelayLaterHedges) {
  ScriptedServer& proxy =
      serve_with_time("proxy", {problem(503), ScriptedServer::kSilence, answer(200)});
  proxy.fields = "Server: nginx\r\n";
  proxy.delay_ns = 2 * env::kSecond;
  connect_to({"proxy"}, {}, {.call_ns = 30 * env::kSecond});
  Request request = put();
  request.retry = false;
  EXPECT_EQ(call(request)->status, 503);
  proxy.delay_ns = 0;
  EXPECT_EQ(call(get())->status, 200);
  EXPECT_LT(last_call_ms_, 600);
}

}  // namespace
}  // namespace multiraft::client::testing
