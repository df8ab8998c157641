// The commands snapshot create, list, renew and release.

#include <string>
#include <utility>

#include "cli/snapshot_use.h"
#include "client/api/history.h"

namespace multiraft::cli {
namespace {

const ArgumentSpec kSnapshotArgument = {
    "ID", "the id that `snapshot create` has printed, or a number from `snapshot list`"};
const OptionSpec kSnapshotTtl = {"ttl", "SECONDS",
                                 "the snapshot expires after this time (default: 5m, at most 1d)"};

/// The server checks the limits of the time.
Result<backup::SnapshotOptions> options_with_ttl(const Session& session,
                                                 const Arguments& arguments) {
  backup::SnapshotOptions options = snapshot_options(session);
  if (!arguments.has("ttl")) return options;
  options.ttl_seconds = parse_number(arguments.text("ttl")).value_or(0);
  if (options.ttl_seconds > 0) return options;
  return Status(StatusCode::kInvalidArgument, "--ttl must be from 1 second to 1 day");
}

Exit run_snapshot_create(Session& session, const Arguments& arguments) {
  if (!require_sharded_keyspace(session, "a snapshot")) return Exit::kUsage;
  const Result<KeySpan> span = span_in(arguments);
  if (!span) return session.refuse_usage(span.status().message());
  const Result<backup::SnapshotOptions> options = options_with_ttl(session, arguments);
  if (!options) return session.refuse_usage(options.status().message());
  backup::Snapshot snapshot;
  if (auto failure =
          take_snapshot(session.client(), session.environment(), *span, *options, snapshot)) {
    return explain_failure(session, std::move(*failure));
  }
  session.show(printable(snapshot.id) + "\n", json::object{{"id", snapshot.id},
                                                           {"position", snapshot.position},
                                                           {"time", snapshot.time},
                                                           {"ttl", options->ttl_seconds}});
  return Exit::kOk;
}

/// Reads all pages. The items stay JSON, so that the output includes the fields of newer nodes.
Exit read_snapshot_list(Session& session, json::array& snapshots, bool& is_complete) {
  is_complete = true;
  return session.for_each_page(client_api::list_snapshots(), [&](const auto& page) {
    for (json::value& row : rows_of(page.document, "snapshots"))
      snapshots.push_back(std::move(row));
    is_complete = is_complete && page->complete;
  });
}

Exit run_snapshot_list(Session& session, const Arguments& /*arguments*/) {
  json::array snapshots;
  bool is_complete = false;
  if (const Exit exit = read_snapshot_list(session, snapshots, is_complete); exit != Exit::kOk) {
    return exit;
  }
  if (session.shows_tables()) {
    for (json::value& snapshot : snapshots) snapshot = with_keys_text(std::move(snapshot));
  }
  session.show_rows({{"NUMBER", "number"},
                     {"KEYS", "keys"},
                     {"USER", "user"},
                     {"BACKUP", "backup"},
                     {"AGE (S)", "age_seconds"},
                     {"EXPIRES", "expires_at"},
                     {"HISTORY", "history_bytes"}},
                    json::object{{"complete", is_complete}, {"snapshots", std::move(snapshots)}},
                    "snapshots");
  if (!is_complete) {
    session.complain(
        "some ranges have no leader that responds, so the list may be incomplete; see multiraftctl "
        "health");
  }
  return Exit::kOk;
}

/// The argument ID is an id or a number. No id consists only of digits.
Exit find_snapshot_id(Session& session, const Arguments& arguments, std::string& id) {
  const std::string& given = arguments.text("ID");
  if (given.empty()) return session.refuse_usage("the id cannot be empty");
  if (given.find_first_not_of("0123456789") != std::string::npos) {
    id = given;
    return Exit::kOk;
  }
  json::array snapshots;
  bool is_complete = false;
  const Exit exit = read_snapshot_list(session, snapshots, is_complete);
  for (const json::value& item : snapshots) {
    const auto snapshot = responses::from_json<responses::ListedSnapshot>(item);
    if (snapshot.number == given) id = snapshot.id;
  }
  if (exit != Exit::kOk || !id.empty()) return exit;
  return session.fail(is_complete ? Exit::kNotFound : Exit::kFailure,
                      "no snapshot has the number " + given +
                          (is_complete ? "" : " in the ranges that respond") +
                          "; it may have ended. See multiraftctl snapshot list");
}

Exit run_snapshot_renew(Session& session, const Arguments& arguments) {
  const Result<backup::SnapshotOptions> options = options_with_ttl(session, arguments);
  if (!options) return session.refuse_usage(options.status().message());
  std::string id;
  if (const Exit exit = find_snapshot_id(session, arguments, id); exit != Exit::kOk) return exit;
  auto failure = renew_snapshot(session.client(), session.environment(), id, *options);
  return failure ? explain_failure(session, std::move(*failure)) : Exit::kOk;
}

Exit run_snapshot_release(Session& session, const Arguments& arguments) {
  std::string id;
  if (const Exit exit = find_snapshot_id(session, arguments, id); exit != Exit::kOk) return exit;
  auto failure =
      release_snapshot(session.client(), session.environment(), id, snapshot_options(session));
  return failure ? explain_failure(session, std::move(*failure)) : Exit::kOk;
}

}  // namespace

std::vector<Command> snapshot_commands() {
  return {
      {"snapshot create",
       "Takes a snapshot of keys at one instant, and prints its id for --snapshot-id.",
       {{"PREFIX", "only keys with this prefix", false}},
       {kStartOption, kEndOption, kSnapshotTtl},
       run_snapshot_create,
       kShowsCluster | kChanges},
      {"snapshot list",
       "Lists the snapshots with their user, age and space.",
       {},
       {},
       run_snapshot_list,
       kShowsCluster},
      {"snapshot renew",
       "Keeps a snapshot from expiring.",
       {kSnapshotArgument},
       {kSnapshotTtl},
       run_snapshot_renew,
       kChangesCluster},
      {"snapshot release",
       "Ends a snapshot, so that the cluster stops keeping old values for it.",
       {kSnapshotArgument},
       {},
       run_snapshot_release,
       kChangesCluster},
  };
}

}  // namespace multiraft::cli
