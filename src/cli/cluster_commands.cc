// The commands cluster, node and health.

#include <boost/json/serialize.hpp>
#include <chrono>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "cli/session.h"
#include "client/api/cluster.h"
#include "responses/writer.h"

namespace multiraft::cli {
namespace {

const std::vector<Column> kNodeColumns = {
    {"ID", "id"},           {"STATE", "state"},
    {"API", "api_address"}, {"RAFT", "raft_address"},
    {"VERSION", "version"}, {"GROUPS", "groups"},
    {"LEADS", "leaders"},   {"FREE", "disk.free_bytes"},
    {"RANGES", "ranges"},   {"ZONE", "labels.zone"},
};

/// Adds nothing, and returns false, if `health` names no restore point.
bool add_backup_lines(const responses::Health& health, std::vector<Column>& card) {
  if (!health.backup.value) return false;
  card.push_back({"newest restore point", "backup.restore_point"});
  card.push_back({"its age (s)", "backup.age_seconds"});
  return true;
}

Exit run_cluster_status(Session& session, const Arguments&) {
  std::vector<Column> card = {{"cluster", "id"},
                              {"nodes", "nodes"},
                              {"groups", "groups"},
                              {"registry leader", "registry_leader"},
                              {"cluster version", "cluster_version"},
                              {"responding node", "node"},
                              {"its version", "version"},
                              {"its security", "security"}};
  const auto answer = session.call(client_api::get_cluster());
  if (!answer || !session.shows_tables()) return session.show_card(card, answer);
  json::object cluster = answer.document.as_object();
  if (answer->epoch) card.insert(card.begin() + 1, {"epoch", "epoch.id"});
  const auto health = session.peek(client_api::get_health());
  if (const std::string held = problem_summary(*health, "version_held"); !held.empty()) {
    card.push_back({"upgrade not final", "held"});
    cluster["held"] = held;
  }
  if (add_backup_lines(*health, card)) {
    cluster["backup"] = parse_json(responses::json_text(*health->backup.value));
  }
  session.show_card(card, cluster);
  return Exit::kOk;
}

/// Only the fields whose change is worth another list: free space and ages change all the time.
std::string state_of(const json::value& document) {
  std::vector<Column> columns = kNodeColumns;
  std::erase_if(columns, [](const Column& column) { return column.title == "FREE"; });
  return to_table(columns, rows_of(document, "nodes"));
}

/// Runs until interrupted: prints the list again whenever a node has changed.
Exit watch_nodes(Session& session) {
  constexpr std::chrono::seconds kPause(1);
  constexpr std::string_view kClearScreen = "\x1b[H\x1b[2J";
  std::string shown;
  for (;;) {
    const Answer answer = session.call(client_api::list_nodes());
    if (answer.is_other_cluster || (!answer && shown.empty())) return answer.exit;
    const json::value& document = answer.document;
    if (std::string state = state_of(document); answer && state != shown) {
      if (session.out_is_terminal()) {
        session.write(kClearScreen);
      } else if (!shown.empty() && session.shows_tables()) {
        session.write("\n");
      }
      session.show_rows(kNodeColumns, document, "nodes");
      session.flush();
      shown = std::move(state);
    }
    std::this_thread::sleep_for(kPause);
  }
}

Exit run_node_list(Session& session, const Arguments& arguments) {
  if (arguments.has("watch")) return watch_nodes(session);
  return session.show_rows(kNodeColumns, session.call(client_api::list_nodes()), "nodes");
}

Exit run_node_show(Session& session, const Arguments& arguments) {
  const Answer answer = session.call(client_api::list_nodes());
  if (!answer) return answer.exit;
  for (const json::value& node : rows_of(answer.document, "nodes")) {
    if (std::to_string(responses::from_json<responses::Node>(node).id) != arguments.text("ID"))
      continue;
    session.show_card(kNodeColumns, node);
    return Exit::kOk;
  }
  return session.fail(Exit::kNotFound, "there is no node " + arguments.text("ID"));
}

void show_health(Session& session, const responses::Health& report, const json::value& health) {
  const bool has_zones = !report.zones.empty();
  std::vector<Column> card = {{"status", "status"},
                              {"failure tolerance", "failure_tolerance"},
                              {"groups", "groups.total"},
                              {"without a leader", "groups.leaderless"},
                              {"lacking a member", "groups.under_replicated"},
                              {"live nodes", "nodes.live"},
                              {"suspect nodes", "nodes.suspect"},
                              {"dead nodes", "nodes.dead"}};
  if (has_zones)
    card.insert(card.begin() + 2, {"zone failure tolerance", "zone_failure_tolerance"});
  add_backup_lines(report, card);
  session.show_card(card, health);
  if (!session.shows_tables()) return;
  if (has_zones) {
    session.write(
        "\n" +
        to_table({{"ZONE", "name"}, {"NODE IDS", "nodes"}, {"CRITICAL GROUPS", "critical_groups"}},
                 rows_of(health, "zones")));
  }
  for (const std::string& reason : report.reasons) {
    session.write("- " + printable_message(reason) + "\n");
  }
  for (const responses::HealthProblem& problem : report.problems) {
    if (problem.severity != "notice") continue;
    session.write(
        "Note: " +
        printable_message(problem.summary + ". " + problem.advice + ": " + problem.command) + "\n");
  }
}

/// An agent adds a restore point every few seconds, which is not worth another report.
std::string without_backup(json::value health) {
  if (health.is_object()) health.as_object()["backup"] = nullptr;
  return json::serialize(health);
}

/// Maintenance does not have to wait for a backup, whose storage may be down for a long time.
bool has_only_backup_problems(const responses::Health& health) {
  const auto is_harmless = [](const responses::HealthProblem& problem) {
    const bool is_feed_of_backup =
        problem.code.starts_with("feed_") && problem.command.starts_with("multiraftctl backup");
    return problem.severity == "notice" || problem.code.starts_with("backup_") || is_feed_of_backup;
  };
  return !health.problems.empty() && std::ranges::all_of(health.problems, is_harmless);
}

/// True if the node refuses this client until somebody changes its flags.
bool needs_other_settings(const Answer& refusal) {
  return client_api::has_code(refusal.response, "local_only") ||
         client_api::has_code(refusal.response, "unknown_host");
}

Exit run_health(Session& session, const Arguments& arguments) {
  std::string shown;
  for (;;) {
    const auto answer = session.call(client_api::get_health());
    const bool goes_on = arguments.has("watch") || arguments.has("exit-when-healthy");
    if (answer.is_other_cluster || (!answer && (!goes_on || needs_other_settings(answer)))) {
      return answer.exit;
    }
    const json::value& health = answer.document;
    const responses::Health& report = *answer;
    const bool well = report.status == "ok";
    if (const std::string text = without_backup(health); answer && text != shown) {
      show_health(session, report, health);
      session.flush();
      shown = text;
    }
    if (!well && arguments.has("exit-when-healthy") && has_only_backup_problems(report)) {
      return session.fail(Exit::kOk, "the nodes are healthy, but a backup needs attention");
    }
    if (!goes_on || (well && arguments.has("exit-when-healthy"))) {
      return well ? Exit::kOk : Exit::kUnhealthy;
    }
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

void show_stop_verdict(Session& session, const std::string& subject,
                       const TypedAnswer<responses::Verdict>& verdict) {
  const char* const refusal = verdict->down ? " is down, but the cluster needs it: start it again\n"
                                            : " must keep running\n";
  std::string text = subject + (verdict->ok ? " can be stopped\n" : refusal);
  for (const auto* lines : {&verdict->reasons, &verdict->warnings}) {
    for (const std::string& line : *lines) text += "- " + printable_message(line) + "\n";
  }
  session.show(text, verdict.document);
  session.flush();
}

Exit run_ok_to_stop(Session& session, const Arguments& arguments) {
  const std::string node = arguments.text("ID");
  const std::string zone = arguments.text("zone");
  if (node.empty() == zone.empty()) {
    return session.refuse_usage("give either the ID of a node or --zone NAME");
  }
  if (zone.empty() && !parse_number(node))
    return session.refuse_usage("ID is the number of a node");
  const std::string subject = zone.empty() ? "node " + node : "zone " + zone;
  const auto check =
      (zone.empty() ? client_api::check_node_stop(node) : client_api::check_zone_stop(zone))
          .with_parameter("allow_small_groups", arguments.has("allow-small-groups") ? "true" : "");
  json::value shown;
  for (;; std::this_thread::sleep_for(std::chrono::seconds(1))) {
    const auto answer = session.call(check);
    if (answer.is_other_cluster) return answer.exit;
    if (answer.exit == Exit::kUnavailable && arguments.has("wait")) continue;
    if (!answer) return answer.exit;
    const bool is_last = answer->ok || !arguments.has("wait");
    // Programs get one document, and people also see what the command is waiting for.
    if (is_last || (session.shows_tables() && answer.document != shown)) {
      show_stop_verdict(session, subject, answer);
    }
    if (is_last) return answer->ok ? Exit::kOk : Exit::kUnhealthy;
    shown = answer.document;
  }
}

}  // namespace

std::vector<Command> cluster_commands() {
  return {
      {"health",
       "Checks whether the cluster is healthy, and exits with status 8 if it is not.",
       {},
       {{"watch", "", "check again every second until interrupted"},
        {"exit-when-healthy", "", "wait until the cluster is healthy apart from its backups"}},
       run_health,
       kShowsCluster},
      {"cluster status",
       "Shows the status of the cluster and of the responding node.",
       {},
       {},
       run_cluster_status,
       kShowsCluster},
      {"node list",
       "Lists the nodes.",
       {},
       {{"watch", "", "print the list again whenever a node has changed, until interrupted"}},
       run_node_list,
       kShowsCluster},
      {"node show",
       "Shows one node.",
       {{"ID", "the number of the node"}},
       {},
       run_node_show,
       kShowsCluster},
      {"node ok-to-stop",
       "Checks that all groups stay writable without a node or zone; exits with status 8 if not.",
       {{"ID", "the number of the node", false}},
       {{"zone", "NAME", "check all nodes of this zone together, instead of one node"},
        {"wait", "", "wait until the node or zone can be stopped"},
        {"allow-small-groups", "", "accept the outage of groups with fewer than three voters"}},
       run_ok_to_stop,
       kShowsCluster},
  };
}

}  // namespace multiraft::cli
