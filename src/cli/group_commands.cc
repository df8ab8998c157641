// The commands group, member and leader.

#include <string>
#include <utility>

#include "cli/session.h"
#include "client/api/groups.h"
#include "responses/writer.h"

namespace multiraft::cli {
namespace {

const std::vector<Column> kMemberColumns = {
    {"NODE", "id"},     {"TYPE", "type"}, {"LEADER", "leader"},   {"STATE", "state"},
    {"MATCH", "match"}, {"LAG", "lag"},   {"API", "api_address"},
};

Exit run_group_list(Session& session, const Arguments&) {
  json::array groups;
  bool has_stores = false;
  const Exit exit = session.for_each_page(client_api::list_groups(), [&](const Answer& page) {
    for (json::value& row : rows_of(page.document, "groups")) {
      const auto group = responses::from_json<responses::Group>(row);
      has_stores |= group.etcd.has_value();
      row.as_object()["nodes"] = member_ids(group.members);
      groups.push_back(std::move(row));
    }
  });
  if (exit != Exit::kOk) return exit;
  std::vector<Column> columns = {{"GROUP", "id"},       {"NODES", "nodes"}, {"LEADER", "leader"},
                                 {"ROLE HERE", "role"}, {"TERM", "term"},   {"APPLIED", "applied"}};
  if (has_stores) columns.push_back({"ETCD PORT", "etcd.port"});
  session.show_rows(columns, json::object{{"groups", std::move(groups)}}, "groups");
  return Exit::kOk;
}

void show_store(Session& session, const responses::Store& settings) {
  json::value store = parse_json(responses::json_text(settings));
  store.as_object()["tls"] = settings.client_ca.has_value();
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
                     {"max txn ops", "max_txn_ops"},
                     {"max request bytes", "max_request_bytes"},
                     {"snapshot format", "snapshot_format"},
                     {"restoring", "restoring"}},
                    store);
}

Exit run_group_show(Session& session, const Arguments& arguments) {
  const auto answer = session.call(client_api::get_group(arguments.text("GROUP")));
  if (!answer) return answer.exit;
  const json::value& group = answer.document;
  session.show_card({{"group", "id"},
                     {"kind", "kind"},
                     {"etag", "etag"},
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
  if (session.shows_tables()) {
    if (answer->etcd) show_store(session, *answer->etcd);
    session.write("\n");
    session.show_rows(kMemberColumns, group, "members");
  }
  return Exit::kOk;
}

Exit run_member_list(Session& session, const Arguments&) {
  if (!session.require_group()) return Exit::kUsage;
  return session.show_rows(kMemberColumns, session.call(client_api::list_members(session.group())),
                           "members");
}

Exit run_leader_show(Session& session, const Arguments&) {
  if (!session.require_group()) return Exit::kUsage;
  return session.show_card({{"leader", "leader"}, {"term", "term"}},
                           session.call(client_api::get_group(session.group())));
}

Exit run_leader_transfer(Session& session, const Arguments& arguments) {
  if (!session.require_group()) return Exit::kUsage;
  json::object body;
  if (arguments.has("NODE")) {
    const auto node = parse_number(arguments.text("NODE"));
    if (!node) return session.refuse_usage("NODE is the number of a node");
    body["id"] = *node;
  }
  const Answer answer = session.call(client_api::transfer_leader(session.group(), body));
  return session.show_rows(kMemberColumns, answer, "members");
}

}  // namespace

std::vector<Command> group_commands() {
  const ArgumentSpec group = {"GROUP", "the number of a group"};
  return {
      {"group list", "Lists the groups.", {}, {}, run_group_list, kShowsCluster},
      {"group show", "Shows a group and its members.", {group}, {}, run_group_show, kShowsCluster},
      {"member list", "Lists the members of a group.", {}, {}, run_member_list, kShowsGroup},
      {"leader show", "Shows who leads a group.", {}, {}, run_leader_show, kShowsGroup},
      {"leader transfer",
       "Transfers the leadership of a group.",
       {{"NODE", "the new leader, a voter; by default the best other voter is chosen", false}},
       {},
       run_leader_transfer,
       kShowsGroup | kChanges},
  };
}

}  // namespace multiraft::cli
