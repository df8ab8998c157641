// unsafe: what is left to do when a majority is lost for good.

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <optional>
#include <string>
#include <utility>

#include "backup/agent/times.h"
#include "backup/cluster_clock.h"
#include "base/typed_text.h"
#include "cli/revocation_notes.h"
#include "cli/session.h"
#include "client/problem.h"

namespace multiraft::cli {
namespace {

std::optional<json::array> parse_nodes(std::string_view text) {
  json::array nodes;
  for (const std::string_view item : typed_list(text)) {
    if (item.empty()) continue;
    const auto id = parse_number(item);
    if (!id) return std::nullopt;
    nodes.emplace_back(*id);
  }
  return nodes;
}

/// Each request waits ten seconds for the recovery to end.
constexpr int kRecoveryRequestsMax = 60;
/// The command fails after this many requests in which no further group has begun to serve.
constexpr int kStalledRequestsMax = 6;

client::Request recovery_request(const json::array& lost, bool dry_run, bool removes,
                                 bool resumes = false) {
  json::object body{{"lost", lost}, {"dry_run", dry_run}};
  if (removes) body["remove_lost"] = true;
  if (resumes) body["resume"] = true;
  return make_request("POST", "/v1/unsafe/recover?wait=10s", body);
}

bool is_incomplete(const json::value& answer) {
  const json::value* complete = find_field(answer, "complete");
  return complete != nullptr && *complete == false;
}

void warn_if_provisional(Session& session, const json::value& plan) {
  for (const json::value& group : list_in(plan, "groups")) {
    if (find_field(group, "provisional") == nullptr) continue;
    session.complain(
        "the plan for group " + json::serialize(group.at("id")) +
        " can still change, because a replica with some of its keys is installing a snapshot. "
        "The recovery waits for that. If it succeeds, that replica drops the keys that a split "
        "has moved. If it fails, an older copy is left, or none. Repeat the dry run in a moment. "
        "If this warning stays, free disk space on the surviving nodes. Restart them only as a "
        "last resort, because that can discard the snapshot");
  }
}

/// Says what the table of the recovered groups does not. `began_ms` is a time before the recovery.
void explain_losses(Session& session, const json::value& answer, bool removes, uint64_t began_ms) {
  // An agent soon saves the state that the recovery has left.
  const std::string at = ". For a continuous backup, add --at " + agent::time_text(began_ms) +
                         ", or the point before it if that time is in a gap";
  const json::value* survivor = find_field(answer, "registry_survivor");
  if (survivor != nullptr) {
    session.complain("the registry continues from the copy of node " + json::serialize(*survivor));
  }
  if (const json::array& gone = list_in(answer, "gone"); !gone.empty()) {
    session.complain("no copy is left of the groups " + json::serialize(gone) +
                     (removes ? ". Explicit groups among them are deleted"
                              : ". Delete the explicit groups among them") +
                     "; backup restore DIR --only GROUP restores one of them" + at);
  }
  if (const json::array& emptied = list_in(answer, "emptied"); !emptied.empty()) {
    session.complain(
        "these keys start empty: " + json::serialize(emptied) +
        ". From cluster version 7, they stay closed until you restore them, or run fence lift lost "
        "--accept-loss. backup restore DIR --start KEY --end KEY restores them" +
        at + ". After the recovery, set-aside list shows whether a node has kept an older copy");
  }
  if (const json::array& inherited = list_in(answer, "inherited"); !inherited.empty()) {
    session.complain(
        "these keys return to the range that had them before a split, and are only as new as its "
        "copy: " +
        json::serialize(inherited));
  }
  if (const json::array& refilled = list_in(answer, "refilled"); !refilled.empty()) {
    session.complain(
        "these keys continue from an older copy, which a survivor had from before a split: " +
        json::serialize(refilled));
  }
  if (const json::array& removed = list_in(answer, "removed"); !removed.empty()) {
    session.complain("the nodes " + json::serialize(removed) +
                     " leave the cluster; to join again, they need empty state directories");
  }
}

/// Adds the response to a further request to `total`.
void add_progress(const json::value& more, json::object& total) {
  for (const char* name : {"groups", "gone", "emptied", "refilled", "inherited"}) {
    for (const json::value& item : list_in(more, name)) {
      json::array& items =
          total[name].is_array() ? total[name].as_array() : total[name].emplace_array();
      if (std::find(items.begin(), items.end(), item) == items.end()) items.push_back(item);
    }
  }
  total["complete"] = !is_incomplete(more);
  const json::array* unavailable = find_list(more, "unavailable");
  if (unavailable == nullptr) return;
  total["unavailable"] = *unavailable;
  for (json::value& group : total["groups"].as_array()) {
    const bool serves = std::count(unavailable->begin(), unavailable->end(), group.at("id")) == 0;
    group.as_object()["has_leader"] = serves;
  }
}

/// Repeats the request until the recovery has ended, and adds what each one has done to `total`.
Exit complete_recovery(Session& session, json::array lost, bool removes, json::value& total) {
  // Nodes that have left the cluster count as lost without being named.
  if (!list_in(total, "removed").empty()) lost.clear();
  // Older nodes do not verify that groups serve, and would refuse the field "resume".
  const bool resumes = find_list(total, "unavailable") != nullptr;
  size_t fewest = SIZE_MAX;
  for (int requests = 1, stalled = 0; is_incomplete(total); ++requests) {
    const json::array& unavailable = list_in(total, "unavailable");
    stalled = unavailable.empty() || unavailable.size() < fewest ? 0 : stalled + 1;
    fewest = std::min(fewest, unavailable.size());
    if (requests == kRecoveryRequestsMax || stalled == kStalledRequestsMax) {
      if (!unavailable.empty())
        session.complain("these groups are unavailable: " + json::serialize(unavailable));
      const std::string list = json::serialize(lost);
      const std::string flag = lost.empty() ? "" : " --lost " + list.substr(1, list.size() - 2);
      return session.fail(Exit::kUnavailable,
                          "the recovery has not ended yet: check health and the warnings of "
                          "unsafe recover --dry-run" +
                              flag + ", and run the command again");
    }
    Result<client::Response> response =
        session.client().call(recovery_request(lost, false, removes, resumes));
    json::object& sum = total.as_object();
    if (response && client::problem_code(*response) == "quorum_holds") {
      sum["complete"] = true;
      break;
    }
    const Answer answer = session.judge(std::move(response));
    if (!answer) return answer.exit;
    const json::value more = answer.json();
    if (!more.is_object()) return Exit::kFailure;
    add_progress(more, sum);
  }
  return Exit::kOk;
}

/// What the user agrees to in a plan. Terms and indexes advance while the question is open.
json::array essence_of(const json::value& plan) {
  json::array essence;
  for (const json::value& group : list_in(plan, "groups")) {
    for (const char* name : {"id", "survivor", "keys", "nodes"}) {
      if (const json::value* field = find_field(group, name)) essence.push_back(*field);
    }
  }
  for (const char* name :
       {"gone", "emptied", "refilled", "inherited", "silent", "holes", "overlaps"}) {
    essence.push_back(list_in(plan, name));
  }
  return essence;
}

/// The cluster makes its plan again when it acts, and a question can stay open for a long time.
Exit confirm_plan(Session& session, const Arguments& arguments, const std::string& consequences,
                  const Answer& planned, client::Request dry_run) {
  if (!session.is_confirmed(arguments, consequences)) return Exit::kUsage;
  if (arguments.has("yes")) return Exit::kOk;
  const Answer again = session.read(std::move(dry_run));
  if (!again || essence_of(again.json()) == essence_of(planned.json())) return again.exit;
  return session.fail(Exit::kPrecondition,
                      "nothing was changed, because the cluster has changed since this plan was "
                      "made. Run the command again to see the new plan");
}

const std::vector<Column> kRecoveredColumns = {{"GROUP", "id"},       {"FROM NODE", "survivor"},
                                               {"TERM", "last_term"}, {"INDEX", "last_index"},
                                               {"LOST", "lost"},      {"LEADER", "has_leader"}};

Exit run_recover(Session& session, const Arguments& arguments) {
  const auto lost = parse_nodes(arguments.text("lost"));
  if (!lost || (lost->empty() && arguments.has("lost"))) {
    return session.refuse_usage("as in: unsafe recover --lost 2,3");
  }
  // The plan is asked for without remove_lost, which older nodes would refuse.
  const Answer planned = session.read(recovery_request(*lost, true, false));
  if (!planned) return planned.exit;
  json::value plan = planned.json();
  const bool removes = !arguments.has("keep-nodes") && plan.as_object().contains("removed");
  if (removes) plan.as_object()["removed"] = *lost;
  if (!removes && !lost->empty()) {
    for (const char* name : {"emptied", "refilled", "inherited"}) plan.as_object().erase(name);
  }
  warn_if_provisional(session, plan);
  backup::ClusterClock clock(session.environment().clock());
  clock.synchronize(session.client());
  const uint64_t began_ms = clock.now_ms();
  if (arguments.has("dry-run") || !arguments.has("yes")) {
    explain_losses(session, plan, removes, began_ms);
    session.show_rows(kRecoveredColumns, plan, "groups");
  }
  if (arguments.has("dry-run")) return Exit::kOk;
  const std::string consequences =
      std::to_string(list_in(plan, "groups").size()) +
      " groups continue with the copies that are left. Writes that only the lost nodes had are "
      "missing from then on, including acknowledged writes. Never start these nodes again while "
      "the others cannot be reached.";
  const Exit confirmed =
      confirm_plan(session, arguments, consequences, planned, recovery_request(*lost, true, false));
  if (confirmed != Exit::kOk) return confirmed;
  const Answer recovered = session.call(recovery_request(*lost, false, removes));
  if (!recovered) return recovered.exit;
  json::value total = recovered.json();
  if (!total.is_object()) return Exit::kFailure;
  const Exit exit = complete_recovery(session, *lost, removes, total);
  explain_losses(session, total, removes, began_ms);
  warn_of_rights_after_recovery(session, list_in(total, "removed"));
  if (removes && !lost->empty() && list_in(total, "removed").empty()) {
    session.complain(
        "the cluster's version is too old to give up nodes and ranges: take the lost nodes out "
        "with node remove NODE --no-wait");
  }
  session.show_rows(kRecoveredColumns, total, "groups");
  return exit;
}

client::Request rebuild_request(bool dry_run) {
  return make_request("POST", "/v1/unsafe/rebuild-registry", json::object{{"dry_run", dry_run}});
}

Exit run_rebuild(Session& session, const Arguments& arguments) {
  const std::vector<Column> columns = {
      {"GROUP", "id"}, {"VERSION", "version"}, {"KEYS", "keys"}, {"NODES", "nodes"}};
  const Answer planned = session.read(rebuild_request(true));
  if (!planned) return planned.exit;
  const json::value plan = planned.json();
  const auto warn = [&](const char* field, const char* what) {
    const json::array& list = plan.at(field).as_array();
    if (!list.empty()) session.complain(what + (": " + json::serialize(list)));
  };
  warn("silent", "these nodes are unreachable, and may have newer information");
  warn("holes", "no range is known that holds these keys");
  warn("overlaps", "two ranges claim these keys, and the newer one gets them");
  const size_t groups = plan.at("groups").as_array().size();
  session.show_rows(columns, plan, "groups");
  const bool fills = !list_in(plan, "holes").empty() && list_in(plan, "silent").empty();
  if ((groups == 0 && !fills) || arguments.has("dry-run")) return Exit::kOk;
  const std::string consequences =
      std::to_string(groups) + " groups are entered in the registry as shown." +
      (fills ? " Keys of which no node has a copy start empty, behind a fence." : "");
  const Exit confirmed =
      confirm_plan(session, arguments, consequences, planned, rebuild_request(true));
  return confirmed == Exit::kOk ? session.call(rebuild_request(false)).exit : confirmed;
}

}  // namespace

std::vector<Command> unsafe_commands() {
  return {
      {"unsafe recover",
       "Recovers the cluster from the surviving replicas after nodes are permanently lost.",
       {},
       {{"lost", "NODES", "the permanently lost nodes, such as 2,3"},
        {"keep-nodes", "",
         "keep the lost nodes as members, so that they receive the data again if they return"},
        {"dry-run", "", "only show what would be done"},
        {"yes", "", "do not ask for confirmation"}},
       run_recover,
       kShowsCluster},
      {"unsafe rebuild-registry",
       "Adds to the registry the groups and ranges that only their replicas know.",
       {},
       {{"dry-run", "", "only show what would be done"},
        {"yes", "", "do not ask for confirmation"}},
       run_rebuild,
       kShowsCluster},
  };
}

}  // namespace multiraft::cli
