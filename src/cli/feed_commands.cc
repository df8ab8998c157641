// The commands for change feeds.

#include <charconv>
#include <optional>
#include <ranges>
#include <string>
#include <utility>

#include "backup/feed_reader.h"
#include "base/base64.h"
#include "cli/change_printer.h"
#include "cli/snapshot_use.h"
#include "client/api/history.h"

namespace multiraft::cli {
namespace {

const ArgumentSpec kFeedName = {"NAME", "the name of the feed"};
const OptionSpec kPartOption = {"part", "N", "the part of a feed that workers share, from 0"};

/// Complains and returns false if --part is not a number.
bool take_part(Session& session, const Arguments& arguments, std::optional<uint32_t>& part) {
  if (!arguments.has("part")) return true;
  const std::string& text = arguments.text("part");
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), part.emplace());
  if (error == std::errc() && end == text.data() + text.size()) return true;
  session.complain("--part must be the number of a part, as `multiraftctl feed show` lists them");
  return false;
}

bool has_feed_name(Session& session, const Arguments& arguments) {
  const std::string& name = arguments.text("NAME");
  if (!name.empty() && !name.starts_with('.')) return true;
  session.complain("the name of a feed begins with a letter or a digit");
  return false;
}

bool has_other_consumer(const client_api::Failure& failure) {
  return client_api::has_code(failure, "feed_in_use") ||
         client_api::has_code(failure, "feed_taken_over");
}

void show_parts(Session& session, const json::value& feed) {
  json::array parts = rows_of(feed, "parts");
  for (size_t i = 0; i < parts.size(); ++i) {
    parts[i] = with_keys_text(std::move(parts[i]));
    if (parts[i].is_object()) parts[i].as_object()["part"] = i;
  }
  session.write("\n");
  session.show(to_table({{"PART", "part"}, {"KEYS", "keys"}, {"CONSUMER", "has_consumer"}}, parts),
               feed);
}

Exit show_feed(Session& session, const TypedAnswer<responses::Feed>& answer) {
  if (!answer || !session.shows_tables()) return session.show_card({}, answer);
  session.show_card({{"name", "name"},
                     {"keys", "keys"},
                     {"user", "user"},
                     {"state", "state"},
                     {"lag (s)", "lag_seconds"},
                     {"history", "history_bytes"},
                     {"compact", "compact"},
                     {"has consumer", "has_consumer"}},
                    with_keys_text(answer.document));
  const responses::Feed& feed = *answer;
  if (feed.parts) show_parts(session, answer.document);
  if (feed.checkpoint_age_seconds) {
    session.write("Its consumer got the last checkpoint " +
                  std::to_string(*feed.checkpoint_age_seconds) + " s ago.\n");
  }
  if (feed.slowest_part && feed.lag_seconds > 0) {
    session.write("The lag is that of part " + std::to_string(*feed.slowest_part) + ".\n");
  }
  if (feed.lost_detail) {
    session.complain("the feed is lost: " + *feed.lost_detail);
  } else if (feed.awaits_copy && feed.parts) {
    std::string numbers;
    for (size_t i = 0; i < feed.parts->size(); ++i) {
      if ((*feed.parts)[i].awaits_copy) numbers += " " + std::to_string(i);
    }
    session.complain("the feed was lost, and these parts have not acknowledged a complete copy " +
                     ("since:" + numbers));
  } else if (feed.awaits_copy) {
    session.complain("the feed was lost, and its consumer has not acknowledged a new copy yet");
  }
  return Exit::kOk;
}

Exit run_feed_create(Session& session, const Arguments& arguments) {
  if (!require_sharded_keyspace(session, "a feed") || !has_feed_name(session, arguments)) {
    return Exit::kUsage;
  }
  const Result<KeySpan> span = span_in(arguments);
  if (!span) return session.refuse_usage(span.status().message());
  json::object feed;
  if (!span->start.empty()) feed["start_base64"] = encode_base64(span->start);
  if (!span->end.empty()) feed["end_base64"] = encode_base64(span->end);
  if (arguments.has("user")) feed["user"] = arguments.text("user");
  if (arguments.has("compact")) feed["compact"] = true;
  if (arguments.has("parts")) {
    json::array& boundaries = feed["parts_base64"].emplace_array();
    for (const auto key : std::views::split(arguments.text("parts"), ',')) {
      boundaries.emplace_back(encode_base64(std::string_view(key)));
    }
    if (boundaries.empty()) {
      return session.refuse_usage("--parts needs the keys at which the further parts begin");
    }
  }
  const auto answer = session.call(client_api::put_feed(arguments.text("NAME"), feed));
  // `feed list` prints a prefix with a star, but a key may well contain one.
  if (answer && arguments.text("PREFIX").ends_with('*')) {
    session.complain(
        "the * is part of this feed's prefix, and is no wildcard. If you meant all keys that begin "
        "with the text before it, delete the feed, and create it again without the *");
  }
  return show_feed(session, answer);
}

Exit run_feed_list(Session& session, const Arguments& /*arguments*/) {
  const Answer answer = session.call(client_api::list_feeds());
  if (!answer) return answer.exit;
  json::array feeds = rows_of(answer.document, "feeds");
  for (json::value& feed : feeds) feed = with_keys_text(std::move(feed));
  const std::vector<Column> columns = {{"NAME", "name"},           {"KEYS", "keys"},
                                       {"USER", "user"},           {"STATE", "state"},
                                       {"LAG (S)", "lag_seconds"}, {"HISTORY", "history_bytes"},
                                       {"COMPACT", "compact"},     {"CONSUMER", "has_consumer"}};
  session.show(to_table(columns, feeds), answer.document);
  return Exit::kOk;
}

Exit run_feed_show(Session& session, const Arguments& arguments) {
  if (!has_feed_name(session, arguments)) return Exit::kUsage;
  return show_feed(session, session.call(client_api::get_feed(arguments.text("NAME"))));
}

Exit run_feed_delete(Session& session, const Arguments& arguments) {
  if (!has_feed_name(session, arguments)) return Exit::kUsage;
  const Exit exit = session.call(client_api::delete_feed(arguments.text("NAME"))).exit;
  if (exit == Exit::kOk && arguments.text("NAME").starts_with("backup-")) {
    session.complain(
        "if that was the feed of a continuous backup, its agent begins again with a base. To "
        "end the backup, use multiraftctl backup forget");
  }
  return exit;
}

Exit run_feed_ack(Session& session, const Arguments& arguments) {
  std::optional<uint32_t> part;
  if (!has_feed_name(session, arguments) || !take_part(session, arguments, part)) {
    return Exit::kUsage;
  }
  json::object body{{"position", arguments.text("POSITION")}};
  if (part) body["part"] = *part;
  const Answer answer = session.call(client_api::acknowledge_feed(arguments.text("NAME"), body));
  const bool is_refused =
      client_api::is_history_gone(answer.response) || has_other_consumer(answer.response);
  return is_refused ? Exit::kPrecondition : answer.exit;
}

backup::FeedOptions reading_options(const Arguments& arguments, const ChangePrinter& printer) {
  const bool asks_for_feed = arguments.has("exclusive") || arguments.has("take-over");
  return {.name = arguments.text("NAME"),
          .checkpoint_ns = printer.checkpoint_ns(),
          .acknowledges = arguments.has("position-file"),
          .is_exclusive = asks_for_feed || arguments.has("position-file"),
          .takes_over = arguments.has("take-over"),
          .reports_idle = arguments.has("idle"),
          .former_position = printer.former_position()};
}

/// What the user can do if `end` is a loss of changes, or a refusal because of another consumer.
std::string advice_after(const client_api::Failure& end, const Arguments& arguments,
                         bool is_exclusive) {
  if (client_api::has_code(end, "feed_in_use") || end.status().code() == StatusCode::kConflict) {
    return "the feed has another consumer. To look at it, leave out --position-file and "
           "--exclusive. To replace that consumer, which then loses its changes, add --take-over";
  }
  if (client_api::has_code(end, "feed_taken_over")) {
    return "another process now consumes the feed. Give each consumer a feed or a part of its own";
  }
  if (!client_api::is_history_gone(end)) return "";
  const bool has_begun_anew = arguments.has("reset-if-lost") || !arguments.has("position");
  if (!is_exclusive && has_begun_anew && !client_api::has_code(end, "snapshot_expired")) {
    return "the feed has lost changes, and only its consumer can restart it, with --position-file "
           "or --exclusive. To look at the keys, use multiraftctl export";
  }
  if (!arguments.has("reset-if-lost")) {
    return "the feed has lost changes, so its output cannot continue: add --reset-if-lost to begin "
           "again with all keys";
  }
  return "each copy was lost before its keys were printed: read the output faster, or raise "
         "-history_max_mb";
}

Exit run_feed_read(Session& session, const Arguments& arguments) {
  // More would hardly succeed, and each attempt prints keys again.
  constexpr int kCopyAttemptsMax = 3;
  if (!require_sharded_keyspace(session, "a feed") || !has_feed_name(session, arguments)) {
    return Exit::kUsage;
  }
  std::optional<uint32_t> part;
  if (!take_part(session, arguments, part)) return Exit::kUsage;
  ChangePrinter printer(session);
  Status opened = printer.open(arguments);
  if (opened) opened = printer.choose_progress(arguments);
  if (!opened) return session.refuse_usage(opened.message());
  session.spread_load();
  const std::unique_ptr<client::Client> ack_client = session.another_client();
  backup::FeedOptions options = reading_options(arguments, printer);
  options.part = part;
  backup::FeedReader reader(session.client(), *ack_client, session.environment(), options, printer);
  client_api::Failure end = reader.run(printer.first_position());
  for (int failed = 0; client_api::is_history_gone(end) && arguments.has("reset-if-lost");) {
    failed = printer.is_in_first_copy() || reader.owes_reset() ? failed + 1 : 0;
    if (failed == kCopyAttemptsMax) break;
    session.complain("the feed has lost changes, so it begins again with all keys");
    end = reader.run("");
  }
  if (client_api::has_code(end, "bad_request") && !printer.first_position().empty()) {
    const std::string subject = part ? "this part" : "this feed";
    return session.refuse_usage(
        arguments.has("position-file")
            ? arguments.text("position-file") + " does not contain a position of " + subject +
                  ": name " + subject + "'s file, or a new file to begin again with all keys"
            : "--position is not a position of " + subject + ": for a file, use --position-file");
  }
  const std::string advice = advice_after(end, arguments, options.is_exclusive);
  const Exit exit = explain_failure(session, std::move(end));
  return advice.empty() ? exit : session.fail(Exit::kPrecondition, advice);
}

}  // namespace

std::vector<Command> feed_commands() {
  return {
      {"feed create",
       "Creates a change feed, which keeps the changes of keys until its consumer has them.",
       {kFeedName, {"PREFIX", "only keys with this prefix", false}},
       {kStartOption,
        kEndOption,
        {"user", "USER", "the user who may read and acknowledge it"},
        {"compact", "",
         "keep only the newest value of each key, which costs writers less; also converts a feed"},
        {"parts", "KEY,...", "divide it at these keys, so that each part can have a consumer"}},
       run_feed_create,
       kShowsCluster | kChanges},
      {"feed list",
       "Lists the feeds with their state, lag and space.",
       {},
       {},
       run_feed_list,
       kShowsCluster},
      {"feed show", "Shows one feed.", {kFeedName}, {}, run_feed_show, kShowsCluster},
      {"feed read",
       "Prints the keys of a feed and then their changes, with checkpoints, until interrupted.",
       {kFeedName},
       {{"position-file", "FILE",
         "begin after the position in this file; store each later one there, and acknowledge it"},
        kPositionOption,
        kCheckpointOption,
        kPartOption,
        {"reset-if-lost", "",
         "if changes are lost, print all keys again instead of exiting with 4"},
        {"progress", "",
         "print positions between checkpoints too, which is the default with a new position file"},
        {"checkpoints-only", "",
         "print and store no other positions, for a program that commits only at checkpoints"},
        {"idle", "", "print a line at each interval while nothing changes"},
        {"exclusive", "", "be the feed's one consumer, as with --position-file, but store nothing"},
        {"take-over", "", "become the feed's consumer even if it has another one"}},
       run_feed_read,
       kShowsCluster | kChanges,
       {excludes("position", {"position-file"}), excludes("progress", {"checkpoints-only"})}},
      {"feed ack",
       "Lets a feed forget the changes up to a position that you have stored.",
       {kFeedName, {"POSITION", "the position of a checkpoint"}},
       {kPartOption},
       run_feed_ack,
       kChangesCluster},
      {"feed delete",
       "Deletes a feed, and the changes that it keeps.",
       {kFeedName},
       {},
       run_feed_delete,
       kChangesCluster},
  };
}

}  // namespace multiraft::cli
