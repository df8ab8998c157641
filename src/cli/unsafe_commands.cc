// unsafe: what is left to do when a majority is lost for good.

#include <absl/strings/str_join.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "backup/agent/times.h"
#include "backup/cluster_clock.h"
#include "base/typed_text.h"
#include "cli/revocation_notes.h"
#include "cli/session.h"
#include "cli/snapshot_use.h"
#include "client/api/recovery.h"
#include "client/problem.h"
#include "responses/writer.h"

namespace multiraft::cli {
namespace {

using responses::RecoveryResult;
using Ids = std::vector<uint64_t>;
using Spans = std::vector<responses::SpanBounds>;

// Messages quote these lists as JSON.
std::string nodes_text(const Ids& nodes) { return "[" + absl::StrJoin(nodes, ",") + "]"; }
std::string groups_text(const Ids& groups) {
  return "[\"" + absl::StrJoin(groups, "\",\"") + "\"]";
}
std::string spans_text(const Spans& spans) {
  const auto append = [](std::string* out, const auto& span) {
    *out += responses::json_text(span);
  };
  return "[" + absl::StrJoin(spans, ",", append) + "]";
}

std::optional<Ids> parse_nodes(std::string_view text) {
  Ids nodes;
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

client_api::Call<RecoveryResult> recovery_call(const Ids& lost, bool dry_run, bool removes,
                                               bool resumes = false) {
  json::object body{{"lost", json::array(lost.begin(), lost.end())}, {"dry_run", dry_run}};
  if (removes) body["remove_lost"] = true;
  if (resumes) body["resume"] = true;
  return client_api::recover(body);
}

void warn_if_provisional(Session& session, const RecoveryResult& plan) {
  for (const responses::RecoveredGroup& group : plan.groups) {
    if (!group.provisional) continue;
    session.complain(
        "the plan for group \"" + std::to_string(group.id) + "\"" +
        " can still change, because a replica with some of its keys is installing a snapshot. "
        "The recovery waits for that. If it succeeds, that replica drops the keys that a split "
        "has moved. If it fails, an older copy is left, or none. Repeat the dry run in a moment. "
        "If this warning stays, free disk space on the surviving nodes. Restart them only as a "
        "last resort, because that can discard the snapshot");
  }
}

/// Says what the table of the recovered groups does not. `began_ms` is a time before the recovery.
void explain_losses(Session& session, const RecoveryResult& result, bool removes,
                    uint64_t began_ms) {
  // An agent soon saves the state that the recovery has left.
  const std::string at = ". For a continuous backup, add --at " + agent::time_text(began_ms) +
                         ", or the point before it if that time is in a gap";
  if (result.registry_survivor) {
    session.complain("the registry continues from the copy of node " +
                     std::to_string(*result.registry_survivor));
  }
  if (!result.gone.empty()) {
    session.complain("no copy is left of the groups " + groups_text(result.gone) +
                     (removes ? ". Explicit groups among them are deleted"
                              : ". Delete the explicit groups among them") +
                     "; backup restore DIR --only GROUP restores one of them" + at);
  }
  if (!result.emptied.empty()) {
    session.complain(
        "these keys start empty: " + spans_text(result.emptied) +
        ". From cluster version 7, they stay closed until you restore them, or run fence lift lost "
        "--accept-loss. backup restore DIR --start KEY --end KEY restores them" +
        at + ". After the recovery, set-aside list shows whether a node has kept an older copy");
  }
  if (result.inherited) {
    session.complain(
        "these keys return to the range that had them before a split, and are only as new as its "
        "copy: " +
        spans_text(*result.inherited));
  }
  if (result.refilled) {
    session.complain(
        "these keys continue from an older copy, which a survivor had from before a split: " +
        spans_text(*result.refilled));
  }
  if (!result.removed.empty()) {
    session.complain("the nodes " + nodes_text(result.removed) +
                     " leave the cluster; to join again, they need empty state directories");
  }
}

template <class Item>
void add_missing(const std::vector<Item>& more, std::vector<Item>& total) {
  for (const Item& item : more) {
    if (std::ranges::find(total, item) == total.end()) total.push_back(item);
  }
}

void add_missing(const std::optional<Spans>& more, std::optional<Spans>& total) {
  if (more) add_missing(*more, total ? *total : total.emplace());
}

/// Adds the response to a further request to `total`.
void add_progress(const RecoveryResult& more, RecoveryResult& total) {
  add_missing(more.groups, total.groups);
  add_missing(more.gone, total.gone);
  add_missing(more.emptied, total.emptied);
  add_missing(more.refilled, total.refilled);
  add_missing(more.inherited, total.inherited);
  total.complete = more.complete;
  total.unavailable = more.unavailable.value_or(Ids());
  for (responses::RecoveredGroup& group : total.groups) {
    group.has_leader = std::ranges::count(*total.unavailable, group.id) == 0;
  }
}

/// Repeats the request until the recovery has ended, and adds what each one has done to `total`.
Exit complete_recovery(Session& session, Ids lost, bool removes, RecoveryResult& total) {
  // Nodes that have left the cluster count as lost without being named.
  if (!total.removed.empty()) lost.clear();
  size_t fewest = SIZE_MAX;
  for (int requests = 1, stalled = 0; !total.complete; ++requests) {
    const Ids unavailable = total.unavailable.value_or(Ids());
    stalled = unavailable.empty() || unavailable.size() < fewest ? 0 : stalled + 1;
    fewest = std::min(fewest, unavailable.size());
    if (requests == kRecoveryRequestsMax || stalled == kStalledRequestsMax) {
      if (!unavailable.empty())
        session.complain("these groups are unavailable: " + groups_text(unavailable));
      const std::string flag = lost.empty() ? "" : " --lost " + absl::StrJoin(lost, ",");
      return session.fail(Exit::kUnavailable,
                          "the recovery has not ended yet: check health and the warnings of "
                          "unsafe recover --dry-run" +
                              flag + ", and run the command again");
    }
    const auto more =
        client_api::send(session.client(), recovery_call(lost, false, removes, /*resumes=*/true));
    if (more) {
      add_progress(*more, total);
    } else if (client_api::has_code(*more.failure(), "quorum_holds")) {
      total.complete = true;
    } else {
      return explain_failure(session, *more.failure());
    }
  }
  return Exit::kOk;
}

/// Writes `changes` over `document`, which keeps the fields that our structs do not know.
void overlay(const json::value& changes, json::value& document) {
  if (changes.is_object() && document.is_object()) {
    for (const auto& field : changes.get_object())
      overlay(field.value(), document.get_object()[field.key()]);
  } else if (changes.is_array() && document.is_array()) {
    document.get_array().resize(changes.get_array().size());
    for (size_t i = 0; i < changes.get_array().size(); ++i)
      overlay(changes.get_array()[i], document.get_array()[i]);
  } else {
    document = changes;
  }
}

/// What the user agrees to in a plan. Terms and indexes advance while the question is open.
std::string essence_of(const RecoveryResult& plan) {
  RecoveryResult essence{.gone = plan.gone,
                         .refilled = plan.refilled,
                         .inherited = plan.inherited,
                         .emptied = plan.emptied};
  for (const responses::RecoveredGroup& group : plan.groups) {
    essence.groups.push_back({.id = group.id, .survivor = group.survivor});
  }
  return responses::json_text(essence);
}

std::string essence_of(responses::RebuildResult plan) {
  for (responses::FoundGroup& group : plan.groups) group.version.reset();
  return responses::json_text(plan);
}

/// The cluster makes its plan again when it acts, and a question can stay open for a long time.
template <class Plan>
Exit confirm_plan(Session& session, const Arguments& arguments, const std::string& consequences,
                  const Plan& planned, client_api::Call<Plan> dry_run) {
  if (!session.is_confirmed(arguments, consequences)) return Exit::kUsage;
  if (arguments.has("yes")) return Exit::kOk;
  const auto again = session.read(std::move(dry_run));
  if (!again || essence_of(*again) == essence_of(planned)) return again.exit;
  return session.fail(Exit::kPrecondition,
                      "nothing was changed, because the cluster has changed since this plan was "
                      "made. Run the command again to see the new plan");
}

const std::vector<Column> kRecoveredColumns = {{"GROUP", "id"},       {"FROM NODE", "survivor"},
                                               {"TERM", "last_term"}, {"INDEX", "last_index"},
                                               {"LOST", "lost"},      {"LEADER", "has_leader"}};

/// `document` is the response that `result` was first read from.
void show_recovery(Session& session, const RecoveryResult& result, json::value document) {
  overlay(parse_json(responses::json_text(result)), document);
  if (!result.refilled) document.as_object().erase("refilled");
  if (!result.inherited) document.as_object().erase("inherited");
  session.show_rows(kRecoveredColumns, document, "groups");
}

Exit run_recover(Session& session, const Arguments& arguments) {
  const auto lost = parse_nodes(arguments.text("lost"));
  if (!lost || (lost->empty() && arguments.has("lost"))) {
    return session.refuse_usage("as in: unsafe recover --lost 2,3");
  }
  const auto planned = session.read(recovery_call(*lost, true, false));
  if (!planned) return planned.exit;
  RecoveryResult plan = *planned;
  const bool removes = !arguments.has("keep-nodes");
  if (removes) plan.removed = *lost;
  if (!removes && !lost->empty()) {
    plan.emptied.clear();
    plan.refilled = plan.inherited = std::nullopt;
  }
  warn_if_provisional(session, plan);
  backup::ClusterClock clock(session.environment().clock());
  clock.synchronize(session.client());
  const uint64_t began_ms = clock.now_ms();
  if (arguments.has("dry-run") || !arguments.has("yes")) {
    explain_losses(session, plan, removes, began_ms);
    show_recovery(session, plan, planned.document);
  }
  if (arguments.has("dry-run")) return Exit::kOk;
  const std::string consequences =
      std::to_string(plan.groups.size()) +
      " groups continue with the copies that are left. Writes that only the lost nodes had are "
      "missing from then on, including acknowledged writes. Never start these nodes again while "
      "the others cannot be reached.";
  const Exit confirmed =
      confirm_plan(session, arguments, consequences, *planned, recovery_call(*lost, true, false));
  if (confirmed != Exit::kOk) return confirmed;
  const auto recovered = session.call(recovery_call(*lost, false, removes));
  if (!recovered) return recovered.exit;
  RecoveryResult total = *recovered;
  const Exit exit = complete_recovery(session, *lost, removes, total);
  explain_losses(session, total, removes, began_ms);
  warn_of_rights_after_recovery(session, total.removed);
  if (removes && !lost->empty() && total.removed.empty()) {
    session.complain(
        "the cluster's version is too old to give up nodes and ranges: take the lost nodes out "
        "with node remove NODE --no-wait");
  }
  show_recovery(session, total, recovered.document);
  return exit;
}

Exit run_rebuild(Session& session, const Arguments& arguments) {
  const std::vector<Column> columns = {
      {"GROUP", "id"}, {"VERSION", "version"}, {"KEYS", "keys"}, {"NODES", "nodes"}};
  const auto planned = session.read(client_api::rebuild_registry(true));
  if (!planned) return planned.exit;
  if (!planned->silent.empty()) {
    session.complain("these nodes are unreachable, and may have newer information: " +
                     nodes_text(planned->silent));
  }
  if (!planned->holes.empty()) {
    session.complain("no range is known that holds these keys: " + spans_text(planned->holes));
  }
  if (!planned->overlaps.empty()) {
    session.complain("two ranges claim these keys, and the newer one gets them: " +
                     spans_text(planned->overlaps));
  }
  const size_t groups = planned->groups.size();
  session.show_rows(columns, planned.document, "groups");
  const bool fills = !planned->holes.empty() && planned->silent.empty();
  if ((groups == 0 && !fills) || arguments.has("dry-run")) return Exit::kOk;
  const std::string consequences =
      std::to_string(groups) + " groups are entered in the registry as shown." +
      (fills ? " Keys of which no node has a copy start empty, behind a fence." : "");
  const Exit confirmed =
      confirm_plan(session, arguments, consequences, *planned, client_api::rebuild_registry(true));
  return confirmed == Exit::kOk ? session.call(client_api::rebuild_registry(false)).exit
                                : confirmed;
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
       kShowsCluster | kChanges},
      {"unsafe rebuild-registry",
       "Adds to the registry the groups and ranges that only their replicas know.",
       {},
       {{"dry-run", "", "only show what would be done"},
        {"yes", "", "do not ask for confirmation"}},
       run_rebuild,
       kShowsCluster | kChanges},
  };
}

}  // namespace multiraft::cli
