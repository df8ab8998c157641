// The commands cluster, node and health.

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <chrono>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "cli/session.h"

namespace multiraft::cli {
namespace {

namespace json = boost::json;

const std::vector<Column>& node_columns() {
  static const std::vector<Column> columns = {
      {"ID", "id"},           {"STATE", "state"},
      {"API", "api_address"}, {"RAFT", "raft_address"},
      {"VERSION", "version"}, {"GROUPS", "groups"},
      {"LEADS", "leaders"},   {"FREE", "disk.free_bytes"},
  };
  return columns;
}

Exit run_cluster_status(Session& session, const Arguments&) {
  const Answer answer = session.get("/v1/cluster");
  if (!answer) return answer.exit;
  session.show_card({{"cluster", "id"},
                     {"nodes", "nodes"},
                     {"groups", "groups"},
                     {"registry leader", "registry_leader"},
                     {"cluster version", "cluster_version"},
                     {"answered by node", "node"},
                     {"its program", "version"},
                     {"its security", "security"}},
                    answer.json());
  return Exit::kOk;
}

/// Only the fields whose change is worth another list: free space and ages change all the time.
std::string state_of(const json::value& document) {
  std::vector<Column> columns = node_columns();
  std::erase_if(columns, [](const Column& column) { return column.title == "FREE"; });
  const json::value* nodes =
      document.is_object() ? document.as_object().if_contains("nodes") : nullptr;
  return nodes != nullptr && nodes->is_array() ? to_table(columns, nodes->as_array()) : "";
}

/// Runs until interrupted: prints the list again whenever a node has changed.
Exit watch_nodes(Session& session) {
  constexpr std::chrono::seconds kPause(1);
  constexpr std::string_view kClearScreen = "\x1b[H\x1b[2J";
  std::string shown;
  for (;;) {
    const Answer answer = session.get("/v1/nodes?limit=10000");
    if (!answer && shown.empty()) return answer.exit;
    const json::value document = answer.json();
    if (std::string state = state_of(document); answer && state != shown) {
      if (session.out_is_terminal()) {
        session.write(kClearScreen);
      } else if (!shown.empty() && session.options().format == Format::kTable) {
        session.write("\n");
      }
      session.show_rows(node_columns(), document, "nodes");
      session.flush();
      shown = std::move(state);
    }
    std::this_thread::sleep_for(kPause);
  }
}

Exit run_node_list(Session& session, const Arguments& arguments) {
  if (arguments.has("watch")) return watch_nodes(session);
  const Answer answer = session.get("/v1/nodes?limit=10000");
  if (answer) session.show_rows(node_columns(), answer.json(), "nodes");
  return answer.exit;
}

Exit run_node_show(Session& session, const Arguments& arguments) {
  const Answer answer = session.get("/v1/nodes?limit=10000");
  if (!answer) return answer.exit;
  const json::value document = answer.json();
  const json::value* nodes =
      document.is_object() ? document.as_object().if_contains("nodes") : nullptr;
  if (nodes != nullptr && nodes->is_array()) {
    for (const json::value& node : nodes->as_array()) {
      const json::value* id = node.is_object() ? node.as_object().if_contains("id") : nullptr;
      if (id == nullptr || json::serialize(*id) != arguments.text("ID")) continue;
      session.show_card(node_columns(), node);
      return Exit::kOk;
    }
  }
  session.complain("there is no node " + arguments.text("ID"));
  return Exit::kNotFound;
}

void show_health(Session& session, const json::value& health) {
  session.show_card({{"status", "status"},
                     {"groups", "groups.total"},
                     {"without a leader", "groups.leaderless"},
                     {"lacking a member", "groups.under_replicated"},
                     {"live nodes", "nodes.live"},
                     {"suspect nodes", "nodes.suspect"},
                     {"dead nodes", "nodes.dead"}},
                    health);
  if (session.options().format != Format::kTable) return;
  const json::value* reasons = health.as_object().if_contains("reasons");
  if (reasons == nullptr || !reasons->is_array()) return;
  for (const json::value& reason : reasons->as_array()) {
    session.write("- " + printable_message(std::string_view(reason.as_string())) + "\n");
  }
}

Exit run_health(Session& session, const Arguments& arguments) {
  std::string shown;
  for (;;) {
    const Answer answer = session.get("/v1/health");
    const bool goes_on = arguments.has("watch") || arguments.has("exit-when-healthy");
    if (!answer && !goes_on) return answer.exit;
    const json::value health = answer ? answer.json() : json::value(nullptr);
    const json::value* status =
        health.is_object() ? health.as_object().if_contains("status") : nullptr;
    const bool well = status != nullptr && *status == "ok";
    if (const std::string text = json::serialize(health); answer && text != shown) {
      show_health(session, health);
      session.flush();
      shown = text;
    }
    if (!goes_on || (well && arguments.has("exit-when-healthy"))) {
      return well ? Exit::kOk : Exit::kUnhealthy;
    }
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

}  // namespace

std::vector<Command> cluster_commands() {
  return {
      {"health",
       "Says whether the cluster is healthy; exit status 8 if it is not.",
       {},
       {{"watch", "", "check again every second until interrupted"},
        {"exit-when-healthy", "", "wait until the cluster is healthy, then exit"}},
       run_health},
      {"cluster status",
       "Shows the cluster and the node that answered.",
       {},
       {},
       run_cluster_status},
      {"node list",
       "Lists the nodes.",
       {},
       {{"watch", "", "print the list again whenever a node has changed, until interrupted"}},
       run_node_list},
      {"node show", "Shows one node.", {{"ID", "the number of the node"}}, {}, run_node_show},
  };
}

}  // namespace multiraft::cli
