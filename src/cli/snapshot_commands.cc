// The commands snapshot create, renew and release.

#include <string>
#include <utility>

#include "cli/snapshot_use.h"

namespace multiraft::cli {
namespace {

const ArgumentSpec kSnapshotArgument = {"ID", "the id that `snapshot create` has printed"};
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
  const Result<backup::KeySpan> span = span_in(arguments);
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

Exit run_snapshot_renew(Session& session, const Arguments& arguments) {
  const Result<backup::SnapshotOptions> options = options_with_ttl(session, arguments);
  if (!options) return session.refuse_usage(options.status().message());
  if (arguments.text("ID").empty()) return session.refuse_usage("the id cannot be empty");
  auto failure =
      renew_snapshot(session.client(), session.environment(), arguments.text("ID"), *options);
  return failure ? explain_failure(session, std::move(*failure)) : Exit::kOk;
}

Exit run_snapshot_release(Session& session, const Arguments& arguments) {
  if (arguments.text("ID").empty()) return session.refuse_usage("the id cannot be empty");
  auto failure = release_snapshot(session.client(), session.environment(), arguments.text("ID"),
                                  snapshot_options(session));
  return failure ? explain_failure(session, std::move(*failure)) : Exit::kOk;
}

}  // namespace

std::vector<Command> snapshot_commands() {
  return {
      {"snapshot create",
       "Takes a snapshot of keys at one instant, and prints its id for --snapshot-id.",
       {{"PREFIX", "only keys with this prefix", false}},
       {kStartOption, kEndOption, kSnapshotTtl},
       run_snapshot_create},
      {"snapshot renew",
       "Keeps a snapshot from expiring.",
       {kSnapshotArgument},
       {kSnapshotTtl},
       run_snapshot_renew},
      {"snapshot release",
       "Ends a snapshot, so that the cluster stops keeping old values for it.",
       {kSnapshotArgument},
       {},
       run_snapshot_release},
  };
}

}  // namespace multiraft::cli
