// The commands for change feeds.

#include <string>
#include <utility>

#include "backup/feed_reader.h"
#include "base/base64.h"
#include "cli/change_printer.h"
#include "cli/snapshot_use.h"

namespace multiraft::cli {
namespace {

const ArgumentSpec kFeedName = {"NAME", "the name of the feed"};

std::string feed_path(const Arguments& arguments) {
  return "/v1/feeds/" + client::percent_encode(arguments.text("NAME"));
}

bool has_feed_name(Session& session, const Arguments& arguments) {
  const std::string& name = arguments.text("NAME");
  if (!name.empty() && !name.starts_with('.')) return true;
  session.complain("the name of a feed begins with a letter or a digit");
  return false;
}

Exit show_feed(Session& session, const Answer& answer) {
  if (!answer || !session.shows_tables()) return session.show_card({}, answer);
  session.show_card({{"name", "name"},
                     {"keys", "keys"},
                     {"user", "user"},
                     {"state", "state"},
                     {"lag (s)", "lag_seconds"},
                     {"history", "history_bytes"}},
                    with_keys_text(answer.json()));
  return Exit::kOk;
}

Exit run_feed_create(Session& session, const Arguments& arguments) {
  if (!require_sharded_keyspace(session, "a feed") || !has_feed_name(session, arguments)) {
    return Exit::kUsage;
  }
  const Result<backup::KeySpan> span = span_in(arguments);
  if (!span) return session.refuse_usage(span.status().message());
  json::object feed;
  if (!span->start.empty()) feed["start_base64"] = encode_base64(span->start);
  if (!span->end.empty()) feed["end_base64"] = encode_base64(span->end);
  if (arguments.has("user")) feed["user"] = arguments.text("user");
  return show_feed(session, session.call(make_request("PUT", feed_path(arguments), feed)));
}

Exit run_feed_list(Session& session, const Arguments& /*arguments*/) {
  const Answer answer = session.get("/v1/feeds");
  if (!answer) return answer.exit;
  json::value document = answer.json();
  json::array* feeds = find_list(document, "feeds");
  if (feeds == nullptr) return session.fail(Exit::kFailure, "the response is not a list of feeds");
  if (session.shows_tables()) {
    for (json::value& feed : *feeds) feed = with_keys_text(std::move(feed));
  }
  session.show_rows({{"NAME", "name"},
                     {"KEYS", "keys"},
                     {"USER", "user"},
                     {"STATE", "state"},
                     {"LAG (S)", "lag_seconds"},
                     {"HISTORY", "history_bytes"}},
                    document, "feeds");
  return Exit::kOk;
}

Exit run_feed_show(Session& session, const Arguments& arguments) {
  if (!has_feed_name(session, arguments)) return Exit::kUsage;
  return show_feed(session, session.get(feed_path(arguments)));
}

Exit run_feed_delete(Session& session, const Arguments& arguments) {
  if (!has_feed_name(session, arguments)) return Exit::kUsage;
  const Exit exit = session.call(make_request("DELETE", feed_path(arguments))).exit;
  if (exit == Exit::kOk && arguments.text("NAME").starts_with("backup-")) {
    session.complain(
        "if that was the feed of a continuous backup, its follower begins again with a base. To "
        "end the backup, use multiraftctl backup forget");
  }
  return exit;
}

Exit run_feed_ack(Session& session, const Arguments& arguments) {
  if (!has_feed_name(session, arguments)) return Exit::kUsage;
  const Answer answer =
      session.call(make_request("POST", feed_path(arguments) + "/ack",
                                json::object{{"position", arguments.text("POSITION")}}));
  return backup::is_history_gone(answer.response) ? Exit::kPrecondition : answer.exit;
}

Exit run_feed_read(Session& session, const Arguments& arguments) {
  // More would hardly succeed, and each attempt prints keys again.
  constexpr int kSnapshotAttemptsMax = 3;
  if (!require_sharded_keyspace(session, "a feed") || !has_feed_name(session, arguments)) {
    return Exit::kUsage;
  }
  ChangePrinter printer(session);
  if (const Status opened = printer.open(arguments); !opened) {
    return session.refuse_usage(opened.message());
  }
  session.spread_load();
  CommandSnapshots snapshots(session);
  const std::unique_ptr<client::Client> ack_client = session.another_client();
  backup::FeedReader reader(
      session.client(), *ack_client, snapshots.holder(), session.environment(),
      {arguments.text("NAME"), printer.checkpoint_ns(), arguments.has("position-file")}, printer);
  backup::Failure end = reader.run(printer.first_position());
  for (int expired = 0; backup::is_history_gone(end) && arguments.has("reset-if-lost");) {
    expired = client::problem_code(*end) == "snapshot_expired" ? expired + 1 : 0;
    if (expired == kSnapshotAttemptsMax) break;
    session.complain("the feed has lost changes, so it begins again with a snapshot");
    end = reader.run("");
  }
  if (end && client::problem_code(*end) == "bad_request" && !printer.first_position().empty()) {
    return session.refuse_usage(
        arguments.has("position-file")
            ? arguments.text("position-file") +
                  " does not contain a position of this feed: name this feed's file, or a new file "
                  "to begin again with all keys"
            : "--position is not a position of this feed: for a file, use --position-file");
  }
  const bool is_lost = backup::is_history_gone(end);
  const Exit exit = explain_failure(session, std::move(end));
  if (!is_lost) return exit;
  return session.fail(Exit::kPrecondition,
                      arguments.has("reset-if-lost")
                          ? "each snapshot has expired before its keys were printed: read the "
                            "output faster, or raise -history_max_mb"
                          : "the feed has lost changes, so its output cannot continue: add "
                            "--reset-if-lost to begin again with all keys of a snapshot");
}

}  // namespace

std::vector<Command> feed_commands() {
  return {
      {"feed create",
       "Creates a change feed, which keeps the changes of keys until its consumer has them.",
       {kFeedName, {"PREFIX", "only keys with this prefix", false}},
       {kStartOption, kEndOption, {"user", "USER", "the user who may read and acknowledge it"}},
       run_feed_create},
      {"feed list", "Lists the feeds with their state, lag and space.", {}, {}, run_feed_list},
      {"feed show", "Shows one feed.", {kFeedName}, {}, run_feed_show},
      {"feed read",
       "Prints the keys of a feed and then their changes, with checkpoints, until interrupted.",
       {kFeedName},
       {{"position-file", "FILE",
         "begin after the position in this file; store each checkpoint there, and acknowledge it"},
        kPositionOption,
        kCheckpointOption,
        {"reset-if-lost", "",
         "if changes are lost, print all keys again instead of exiting with 4"}},
       run_feed_read},
      {"feed ack",
       "Lets a feed forget the changes up to a position that you have stored.",
       {kFeedName, {"POSITION", "the position of a checkpoint"}},
       {},
       run_feed_ack},
      {"feed delete",
       "Deletes a feed, and the changes that it keeps.",
       {kFeedName},
       {},
       run_feed_delete},
  };
}

}  // namespace multiraft::cli
