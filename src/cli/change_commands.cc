// Commands that change groups, members and nodes, and the resulting operations.

#include <cmath>
#include <optional>
#include <string>
#include <utility>

#include "cli/conditions.h"
#include "cli/revocation_notes.h"
#include "cli/session.h"
#include "cli/store_options.h"
#include "client/api/cluster.h"
#include "client/api/groups.h"

namespace multiraft::cli {
namespace {

const ArgumentSpec kNode = {"NODE", "the number of a node"};
const ArgumentSpec kGroup = {"GROUP", "the number of a group"};
const ArgumentSpec kOperation = {"ID", "the number of an operation"};
const OptionSpec kNoWait = {"no-wait", "",
                            "print the number of the operation and exit without waiting"};
const OptionSpec kForce = {"force", "",
                           "proceed even if a group loses its majority of live voters"};
const OptionSpec kYes = {"yes", "", "do not ask for confirmation"};

const std::vector<Column> kOperationColumns = {
    {"ID", "id"},       {"KIND", "kind"},         {"GROUP", "group"},     {"NODE", "node"},
    {"STATE", "state"}, {"PROGRESS", "progress"}, {"STARTED", "started"}, {"DETAIL", "detail"},
};

/// Shows the progress of the operation until it ends. `is_started`: a server has reported this id.
Exit follow(Session& session, const std::string& id, bool is_started) {
  for (;;) {
    auto poll = client_api::get_operation(id).with_parameter("wait", "500ms");
    auto response = session.client().call(std::move(poll.request));
    // A poll that fails says nothing about the operation.
    if (!response || client_api::is_temporary(response) ||
        (is_started && response->status != 200)) {
      const std::string why =
          response ? "status " + std::to_string(response->status) : response.status().message();
      session.show_progress("");
      session.complain("cannot follow operation " + id + ": " + why +
                       "; it may still be running. Continue with: multiraftctl operation wait " +
                       id);
      return is_started ? Exit::kUnknown : Exit::kUnavailable;
    }
    const Answer answer = session.judge(std::move(response));
    if (!answer) return answer.exit;
    const auto operation = responses::from_text<responses::Operation>(answer.response.body);
    const std::string& state = operation.state;
    const std::string& detail = operation.detail;
    if (state == "running") {
      session.show_progress(std::to_string(std::lround(100 * operation.progress)) +
                            " %: " + detail);
      continue;
    }
    session.show_progress("");
    if (state == "done") return Exit::kOk;
    return session.fail(Exit::kFailure,
                        "operation " + id + " " + state + (detail.empty() ? "" : ": " + detail));
  }
}

using Change = client_api::Call<responses::OperationReference>;

/// Sends a change and follows the operation until it ends, unless --no-wait is given.
Exit change(Session& session, const Arguments& arguments, Change call) {
  // Ask for the operation's id at once, so that it is known even if the connection breaks later.
  const auto answer =
      session.call(std::move(call)
                       .with_parameter("wait", "0s")
                       .with_parameter("force", arguments.has("force") ? "true" : ""));
  if (!answer) return answer.exit;
  if (!answer->operation) return Exit::kOk;  // Nothing had to change.
  const std::string id = std::to_string(*answer->operation);
  if (!arguments.has("no-wait")) return follow(session, id, /*is_started=*/true);
  session.write(id + "\n");
  return Exit::kOk;
}

/// Changes the members of the group that --group names.
Exit change_members(Session& session, const Arguments& arguments, Change call) {
  return session.require_group() ? change(session, arguments, std::move(call)) : Exit::kUsage;
}

/// "1,2,3" are voters; "4:learner" is a learner.
std::optional<json::array> parse_members(std::string_view text) {
  constexpr std::string_view kLearner = ":learner";
  json::array members;
  while (!text.empty()) {
    const size_t comma = std::min(text.find(','), text.size());
    std::string_view member = text.substr(0, comma);
    const bool learns = member.ends_with(kLearner);
    if (learns) member.remove_suffix(kLearner.size());
    const auto id = parse_number(member);
    if (!id) return std::nullopt;
    members.push_back(json::object{{"id", *id}, {"type", learns ? "learner" : "voter"}});
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  return members.empty() ? std::nullopt : std::optional(std::move(members));
}

Exit run_group_create(Session& session, const Arguments& arguments) {
  const auto group = parse_number(arguments.text("GROUP"));
  const auto members = parse_members(arguments.text("NODES"));
  const auto voters = parse_number(arguments.text("voters"));
  const bool is_left_to_cluster =
      !arguments.has("NODES") && (arguments.has("voters") || arguments.has("etcd-port"));
  if (!group || !(members || is_left_to_cluster)) {
    return session.refuse_usage(
        "give a number and either nodes or --voters, as in: group create 7 1,2,3:learner, or "
        "group create 7 --voters 3");
  }
  if (arguments.has("voters") && voters.value_or(0) == 0) {
    return session.refuse_usage("--voters must be a number, 1 or more");
  }
  const Result<json::object> store = read_store_options(arguments);
  if (!store) return session.refuse_usage(store.status().message());
  if (!store->empty() && !store->contains("port")) {
    return session.refuse_usage("these options are for an etcd store: add --etcd-port");
  }
  json::object body{{"id", *group}};
  if (members && !is_left_to_cluster) body["members"] = *members;
  if (voters) body["target_voters"] = *voters;
  if (!store->empty()) body["etcd"] = *store;
  const Answer answer =
      session.call(client_api::create_group(body).with_parameter("wait", session.server_wait()));
  if (!answer) return answer.exit;
  if (answer.response.status == 202) {
    return session.fail(Exit::kUnknown,
                        "group " + std::to_string(*group) + " exists, but has no leader yet");
  }
  return store->empty() ? Exit::kOk : show_endpoints(session, std::to_string(*group));
}

Exit run_group_set(Session& session, const Arguments& arguments) {
  const Result<json::object> store = read_store_options(arguments);
  if (!store) return session.refuse_usage(store.status().message());
  if (store->empty()) return session.refuse_usage("as in: group set 7 --quota-bytes 8GiB");
  constexpr int kAttemptsMax = 3;
  for (int attempt = 1;; ++attempt) {
    std::string etag;
    const Exit checked = check_quota_against_use(session, arguments, etag);
    if (checked != Exit::kOk) return checked;
    client::Request request =
        with_conditions(
            client_api::change_group(arguments.text("GROUP"), json::object{{"etcd", *store}}),
            arguments)
            .request;
    // The check of the quota holds only for the settings that it has seen.
    const bool guards_check = !etag.empty() && !arguments.has("if-match");
    if (guards_check) request.fields.push_back(if_match_field(etag));
    Result<client::Response> response = session.send_write(std::move(request));
    if (guards_check && response && response->status == 412 && attempt < kAttemptsMax) continue;
    return session.judge_write(std::move(response)).exit;
  }
}

Exit run_group_delete(Session& session, const Arguments& arguments) {
  const std::string& group = arguments.text("GROUP");
  // Another group may get the number while the user thinks, or between the requests below.
  Change same_group = client_api::delete_group(group);
  if (const auto known = session.peek(client_api::get_group(group)); known->etag) {
    same_group.request.fields.push_back(if_match_field(*known->etag));
  }
  const Change first = arguments.has("yes") ? client_api::delete_group(group) : same_group;
  if (!session.is_confirmed(
          arguments,
          "Group " + group +
              " and all of its keys will be deleted on every node. This cannot be undone.")) {
    return Exit::kUsage;
  }
  if (arguments.has("no-wait")) return change(session, arguments, first);
  // Not followed to the end of the operation: dead members clear their disks when they return, and
  // nobody waits for that.
  for (bool begun = false;; begun = true) {
    Result<client::Response> response = session.send_write(
        Change(begun ? same_group : first).with_parameter("wait", session.server_wait()).request);
    if (begun && response && response->status == 412) return Exit::kOk;
    const Answer answer = session.judge_write(std::move(response));
    if (begun && answer.exit == Exit::kNotFound) return Exit::kOk;
    if (!answer || answer.response.status != 202) return answer.exit;
    session.show_progress("the members are deleting their data");
  }
}

Exit run_member_add(Session& session, const Arguments& arguments) {
  const auto node = parse_number(arguments.text("NODE"));
  if (!node) return session.refuse_usage("NODE is the number of a node");
  const char* type = arguments.has("learner") ? "learner" : "voter";
  return change_members(
      session, arguments,
      client_api::add_member(session.group(), json::object{{"id", *node}, {"type", type}}));
}

Exit set_role(Session& session, const Arguments& arguments, const char* type) {
  return change_members(session, arguments,
                        client_api::change_member(session.group(), arguments.text("NODE"),
                                                  json::object{{"type", type}}));
}
Exit run_member_promote(Session& session, const Arguments& arguments) {
  return set_role(session, arguments, "voter");
}
Exit run_member_demote(Session& session, const Arguments& arguments) {
  return set_role(session, arguments, "learner");
}

Exit run_member_remove(Session& session, const Arguments& arguments) {
  return change_members(session, arguments,
                        client_api::remove_member(session.group(), arguments.text("NODE")));
}

Exit run_member_set(Session& session, const Arguments& arguments) {
  const auto members = parse_members(arguments.text("NODES"));
  if (!members) return session.refuse_usage("as in: member set 1,2,3:learner");
  return change_members(session, arguments, client_api::replace_members(session.group(), *members));
}

Exit run_snapshot_take(Session& session, const Arguments&) {
  if (!session.require_group()) return Exit::kUsage;
  return session.show_card({{"index", "index"}},
                           session.call(client_api::take_raft_snapshot(session.group())));
}

Exit run_node_drain(Session& session, const Arguments& arguments) {
  const Exit exit = change(session, arguments, client_api::drain_node(arguments.text("NODE")));
  if (exit == Exit::kOk && arguments.has("watch") && session.shows_tables()) {
    session.write("node " + arguments.text("NODE") + " is drained\n");
  }
  return exit;
}
Exit run_node_undrain(Session& session, const Arguments& arguments) {
  return change(session, arguments, client_api::undrain_node(arguments.text("NODE")));
}

Exit run_node_remove(Session& session, const Arguments& arguments) {
  const std::string& node = arguments.text("NODE");
  const auto known = session.call(client_api::get_node(node));
  if (!known) return known.exit;
  const size_t count = known->groups.size();
  const bool keeps_access = explain_certificate_of_removed_node(session, node);
  const std::string held = problem_summary(*session.peek(client_api::get_health()), "version_held");
  if (!held.empty()) {
    session.complain(held + ". Removing the last of them finalizes the upgrade, after which no " +
                     "node can be downgraded");
  }
  if (!session.is_confirmed(
          arguments, "Node " + node + " (" + known->state + ") will leave its " +
                         std::to_string(count) +
                         " explicit groups and all its ranges (other nodes take its place if there "
                         "are any) and then the cluster. Its process will exit.")) {
    return Exit::kUsage;
  }
  const bool can_confirm = avoid_removed_node(session, node, known.response);
  const Exit changed = change(session, arguments, client_api::remove_node(node));
  const Exit exit = conclude_withdrawal(session, changed, node);
  if (changed != Exit::kOk || arguments.has("no-wait")) return exit;
  if (!keeps_access && can_confirm) return exit;
  if (!keeps_access) {
    return session.fail(Exit::kUnhealthy,
                        "the change is committed, but the removed node cannot tell whether the "
                        "others refuse its key. Run multiraftctl security confirm on another node");
  }
  return session.fail(Exit::kUnhealthy, "node " + node +
                                            " has left the cluster, but its machine has access "
                                            "until you erase its secrets or run security rotate");
}

// -- Operations.

Exit run_operation_list(Session& session, const Arguments&) {
  return session.show_rows(kOperationColumns, session.call(client_api::list_operations()),
                           "operations");
}

Exit run_range_move(Session& session, const Arguments& arguments) {
  if (!parse_number(arguments.text("RANGE"))) return session.refuse_usage(kRangeIsANumber);
  const auto from = parse_number(arguments.text("FROM"));
  const auto to = parse_number(arguments.text("TO"));
  if (!from || !to) return session.refuse_usage("FROM and TO are numbers of nodes");
  return change(session, arguments,
                client_api::move_replica(arguments.text("RANGE"),
                                         json::object{{"from", *from}, {"to", *to}}));
}

Exit run_range_merge(Session& session, const Arguments& arguments) {
  if (!parse_number(arguments.text("RANGE"))) return session.refuse_usage(kRangeIsANumber);
  return change(session, arguments, client_api::merge_range(arguments.text("RANGE")));
}

Exit run_operation_show(Session& session, const Arguments& arguments) {
  return session.show_card(kOperationColumns,
                           session.call(client_api::get_operation(arguments.text("ID"))));
}
Exit run_operation_wait(Session& session, const Arguments& arguments) {
  return follow(session, arguments.text("ID"), /*is_started=*/false);
}
Exit run_operation_cancel(Session& session, const Arguments& arguments) {
  return session.call(client_api::cancel_operation(arguments.text("ID"))).exit;
}

}  // namespace

std::vector<Command> change_commands() {
  const ArgumentSpec nodes = {"NODES", "such as 1,2,3 or 1,2,3:learner"};
  return {
      {"group create",
       "Creates a group and waits for its leader. For an etcd store it prints the endpoints.",
       {kGroup,
        {"NODES", "such as 1,2,3 or 1,2,3:learner; optional with --voters or --etcd-port", false}},
       store_options({{"voters", "N",
                       "the number of voters; the cluster chooses the nodes that are not named"},
                      {"first-revision", "N", "the revision of the empty store (default: 1)"}}),
       run_group_create,
       kShowsCluster | kChanges,
       {needs("force", {"quota-bytes", "compact-after"}),
        needs("output", {"etcd-port"}, "only an etcd store has endpoints to print")}},
      {"group set",
       "Changes the settings of an etcd store.",
       {kGroup},
       store_options({{"if-match", "ETAG", "only if `group show` still prints this ETag"}}),
       run_group_set,
       kChangesCluster,
       {needs("force", {"quota-bytes", "compact-after"})}},
      {"group delete",
       "Deletes a group and all of its keys.",
       {kGroup},
       {kYes, kNoWait},
       run_group_delete,
       kChangesCluster},
      {"member add",
       "Adds a node to a group; it becomes a voter once it has all data.",
       {kNode},
       {{"learner", "", "add the node as a learner, which receives all data but does not vote"},
        kNoWait,
        kForce},
       run_member_add,
       kChangesGroup},
      {"member promote",
       "Promotes a learner to a voter.",
       {kNode},
       {kNoWait, kForce},
       run_member_promote,
       kChangesGroup},
      {"member demote",
       "Demotes a voter to a learner.",
       {kNode},
       {kNoWait, kForce},
       run_member_demote,
       kChangesGroup},
      {"member remove",
       "Removes a node from a group.",
       {kNode},
       {kNoWait, kForce},
       run_member_remove,
       kChangesGroup},
      {"member set",
       "Replaces the members of a group in one change.",
       {nodes},
       {kNoWait, kForce},
       run_member_set,
       kChangesGroup},
      {"snapshot take",
       "Takes a Raft snapshot of a group and compacts its log.",
       {},
       {},
       run_snapshot_take,
       kShowsGroup | kChanges},
      {"node drain",
       "Drains a node, so that it leads no groups until it is undrained.",
       {kNode},
       {{"watch", "", "show the progress until the node leads nothing; the default"}, kNoWait},
       run_node_drain,
       kChangesCluster,
       {excludes("watch", {"no-wait"})}},
      {"node undrain",
       "Allows a drained node to lead groups again.",
       {kNode},
       {},
       run_node_undrain,
       kChangesCluster},
      {"node remove",
       "Replaces a node in its groups, then removes it from the cluster.",
       {kNode},
       {kYes,
        kNoWait,
        {"force", "",
         "proceed even if a group loses its majority of live voters, or a placement rule is "
         "violated"}},
       run_node_remove,
       kChangesCluster},
      {"operation list",
       "Lists the operations in progress and those that ended recently.",
       {},
       {},
       run_operation_list,
       kShowsCluster},
      {"operation show",
       "Shows one operation.",
       {kOperation},
       {},
       run_operation_show,
       kShowsCluster},
      {"operation wait",
       "Waits until an operation ends.",
       {kOperation},
       {},
       run_operation_wait,
       kUsesCluster},
      {"operation cancel",
       "Cancels an operation and undoes the part that was not finished.",
       {kOperation},
       {},
       run_operation_cancel,
       kChangesCluster},
      {"range merge",
       "Merges a range with the one that holds the next keys.",
       {{"RANGE", "the number of the lower range"}},
       {kNoWait},
       run_range_merge,
       kChangesCluster},
      {"range move",
       "Moves a replica of a range to another node.",
       {{"RANGE", "the number of the range"},
        {"FROM", "the node that has the replica"},
        {"TO", "the destination node"}},
       {kNoWait, {"force", "", "proceed even if the rule of the range or a full disk forbids it"}},
       run_range_move,
       kChangesCluster},
  };
}

}  // namespace multiraft::cli
