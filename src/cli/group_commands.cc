// The commands group, member and leader.

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <optional>
#include <string>
#include <utility>

#include "cli/session.h"

namespace multiraft::cli {
namespace {

namespace json = boost::json;

const std::vector<Column>& member_columns() {
  static const std::vector<Column> columns = {
      {"NODE", "id"},     {"TYPE", "type"}, {"LEADER", "leader"},   {"STATE", "state"},
      {"MATCH", "match"}, {"LAG", "lag"},   {"API", "api_address"},
  };
  return columns;
}

/// These commands need --group, because the sharded keyspace as a whole has no members.
std::optional<std::string> group_target(Session& session, std::string_view rest) {
  if (session.options().group.empty()) {
    session.complain("name a group with --group");
    return std::nullopt;
  }
  return "/v1/groups/" + session.options().group + std::string(rest);
}

Answer send(Session& session, std::string method, std::string target, const json::value& body) {
  client::Request request;
  request.method = std::move(method);
  request.target = std::move(target);
  if (!body.is_null()) {
    request.body = json::serialize(body);
    request.content_type = "application/json";
  }
  return session.call(std::move(request));
}

Exit run_group_list(Session& session, const Arguments&) {
  json::array groups;
  std::string token;
  do {
    const Answer answer =
        session.get("/v1/groups?limit=1000" + (token.empty() ? "" : "&page_token=" + token));
    if (!answer) return answer.exit;
    const json::value page = answer.json();
    if (!page.is_object() || !page.as_object().contains("groups")) {
      session.complain("the answer is not a list of groups");
      return Exit::kFailure;
    }
    for (const json::value& group : page.at("groups").as_array()) groups.push_back(group);
    const json::value* next = page.as_object().if_contains("next_page_token");
    token = next != nullptr ? std::string(next->as_string()) : "";
  } while (!token.empty());
  bool has_stores = false;
  for (json::value& group : groups) {
    has_stores |= group.as_object().contains("etcd");
    json::array nodes;
    if (const json::value* members = group.as_object().if_contains("members")) {
      for (const json::value& member : members->as_array()) nodes.push_back(member.at("id"));
    }
    group.as_object()["nodes"] = std::move(nodes);
  }
  std::vector<Column> columns = {{"GROUP", "id"},       {"NODES", "nodes"}, {"LEADER", "leader"},
                                 {"ROLE HERE", "role"}, {"TERM", "term"},   {"APPLIED", "applied"}};
  if (has_stores) columns.push_back({"ETCD PORT", "etcd.port"});
  session.show_rows(columns, json::object{{"groups", std::move(groups)}}, "groups");
  return Exit::kOk;
}

void show_store(Session& session, json::value store) {
  store.as_object()["tls"] = store.as_object().contains("client_ca");
  session.write("\n");
  session.show_card({{"endpoints", "endpoints"},
                     {"port", "port"},
                     {"client certificates", "tls"},
                     {"revision", "revision"},
                     {"used", "used_bytes"},
                     {"quota", "quota_bytes"},
                     {"compact after (s)", "compact_after_s"},
                     {"progress (s)", "progress_s"},
                     {"requests per second", "requests_per_s"},
                     {"restoring", "restoring"}},
                    store);
}

Exit run_group_show(Session& session, const Arguments& arguments) {
  const Answer answer =
      session.get("/v1/groups/" + client::percent_encode(arguments.text("GROUP")));
  if (!answer) return answer.exit;
  const json::value group = answer.json();
  session.show_card({{"group", "id"},
                     {"kind", "kind"},
                     {"leader", "leader"},
                     {"role here", "role"},
                     {"term", "term"},
                     {"commit", "commit"},
                     {"applied", "applied"},
                     {"first index", "first_index"},
                     {"last index", "last_index"},
                     {"bytes", "size_bytes"},
                     {"stopped", "stopped"}},
                    group);
  if (session.options().format == Format::kTable) {
    if (const json::value* store = group.as_object().if_contains("etcd"))
      show_store(session, *store);
    session.write("\n");
    session.show_rows(member_columns(), group, "members");
  }
  return Exit::kOk;
}

Exit show_members(Session& session, const Answer& answer) {
  if (answer) session.show_rows(member_columns(), answer.json(), "members");
  return answer.exit;
}

Exit run_member_list(Session& session, const Arguments&) {
  const auto target = group_target(session, "/members");
  return target ? show_members(session, session.get(*target)) : Exit::kUsage;
}

Exit run_leader_show(Session& session, const Arguments&) {
  const auto target = group_target(session, "");
  if (!target) return Exit::kUsage;
  const Answer answer = session.get(*target);
  if (answer) session.show_card({{"leader", "leader"}, {"term", "term"}}, answer.json());
  return answer.exit;
}

Exit run_leader_transfer(Session& session, const Arguments& arguments) {
  const auto target = group_target(session, "/leader");
  if (!target) return Exit::kUsage;
  json::object body;
  if (arguments.has("NODE")) {
    const auto node = parse_number(arguments.text("NODE"));
    if (!node) return session.refuse_usage("NODE is the number of a node");
    body["id"] = *node;
  }
  return show_members(session, send(session, "POST", *target, body));
}

}  // namespace

std::vector<Command> group_commands() {
  const ArgumentSpec group = {"GROUP", "the number of a group"};
  return {
      {"group list", "Lists the groups.", {}, {}, run_group_list},
      {"group show", "Shows a group and its members.", {group}, {}, run_group_show},
      {"member list", "Lists the members of a group.", {}, {}, run_member_list},
      {"leader show", "Shows who leads a group.", {}, {}, run_leader_show},
      {"leader transfer",
       "Transfers the leadership of a group.",
       {{"NODE", "the new leader, a voter; without it the best other voter is chosen", false}},
       {},
       run_leader_transfer},
  };
}

}  // namespace multiraft::cli
