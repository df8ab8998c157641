// The commands get, put, add, del, scan, txn and watch.

#include <absl/strings/numbers.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "base/base64.h"
#include "base/limits.h"
#include "cli/change_printer.h"
#include "cli/conditions.h"
#include "cli/input.h"
#include "cli/key_request.h"
#include "cli/rows/transfer.h"
#include "cli/session.h"
#include "cli/snapshot_use.h"
#include "client/core/resume_point.h"
#include "client/event_stream.h"
#include "client/problem.h"

namespace multiraft::cli {
namespace {

using client::ServerEvent;

const OptionSpec kConsistency = {"consistency", "HOW",
                                 "linearizable (default), lease, or local: possibly stale"};
const OptionSpec kIfMatch = {"if-match", "ETAG",
                             "only if the key has this ETag; * matches any existing key"};

std::string without_quotes(std::string_view etag) {
  if (etag.size() >= 2 && etag.front() == '"') etag = etag.substr(1, etag.size() - 2);
  return std::string(etag);
}

client::Request key_request(std::string method, const Session& session,
                            const Arguments& arguments) {
  return make_request(std::move(method), key_target(session.keyspace(), arguments.text("KEY")));
}

/// The write is retried on other nodes if the cluster can make sure that it is applied only once.
Answer write_once(Session& session, client::Request request) {
  // A write with an idempotency key cannot list several ETags.
  request.adds_idempotency_key =
      std::ranges::none_of(request.fields, [](const client::Field& field) {
        return field.name == "If-Match" && field.value.find(',') != std::string::npos;
      });
  return session.call(std::move(request));
}

void add_parameter(std::string& target, std::string_view name, const std::string& value) {
  target += target.find('?') == std::string::npos ? '?' : '&';
  target += std::string(name) + "=" + client::percent_encode(value);
}

/// Two long keys fit into the target of a request only in base64.
void add_key_parameter(std::string& target, std::string_view name, const std::string& key) {
  constexpr size_t kLongKeyBytes = 1024;
  if (key.size() < kLongKeyBytes) return add_parameter(target, name, key);
  add_parameter(target, std::string(name) + "_base64", encode_base64(key, Base64::kUrl));
}

Exit run_get(Session& session, const Arguments& arguments) {
  client::Request request = key_request("GET", session, arguments);
  if (arguments.has("consistency")) {
    add_parameter(request.target, "consistency", arguments.text("consistency"));
  }
  if (arguments.has("snapshot-id")) {
    if (!require_sharded_keyspace(session, "a snapshot")) return Exit::kUsage;
    add_parameter(request.target, "snapshot", arguments.text("snapshot-id"));
  }
  const bool is_document = !session.shows_tables();
  if (is_document) request.fields.push_back({"Accept", "application/json"});
  const Answer answer =
      is_document ? session.read(std::move(request)) : session.call(std::move(request));
  if (answer.exit == Exit::kNotFound && client::problem_code(answer.response) == "no_such_key") {
    const std::string& group = session.options().group;
    session.complain(group.empty()
                         ? "that is in the sharded keyspace; --group looks into a group"
                         : "that is in group " + group + ", as --group or MULTIRAFTCTL_GROUP says");
  }
  if (!answer || is_document) return session.show_card({}, answer);
  const std::string& value = answer.response.body;
  if (session.out_is_terminal()) {
    session.write(printable_lines(value) + (value.ends_with('\n') ? "" : "\n"));
  } else {
    session.write(value);  // Unchanged, so that files stay intact.
  }
  return Exit::kOk;
}

Exit run_put(Session& session, const Arguments& arguments) {
  client::Request request = key_request("PUT", session, arguments);
  request.content_type = "application/octet-stream";
  request.body = arguments.text("VALUE");
  if (request.body == "-") {
    auto input = read_input("-", limits::kValueBytesMax, "a value");
    if (!input) return session.refuse_usage(input.status().message());
    request.body = std::move(*input);
  }
  if (arguments.has("ttl")) add_parameter(request.target, "ttl", arguments.text("ttl"));
  const Answer answer = write_once(session, with_conditions(std::move(request), arguments));
  if (answer) {
    session.show("", json::object{{"etag", without_quotes(answer.response.field("ETag"))}});
  }
  return answer.exit;
}

Exit run_add(Session& session, const Arguments& arguments) {
  int64_t by = 0;
  if (!absl::SimpleAtoi(arguments.text("N"), &by)) {
    return session.refuse_usage("N must be a signed 64-bit integer, such as 1 or -5");
  }
  json::object add{{"key_base64", encode_base64(arguments.text("KEY"))},
                   {"by", std::to_string(by)}};
  if (arguments.has("ttl")) add["ttl"] = parse_number(arguments.text("ttl")).value_or(0);
  const std::string body = R"({"then":[{"add":)" + to_json(add) + "}]}";
  const Answer answer = write_once(session, make_post(session.keyspace() + "/txn", body));
  if (!answer) return answer.exit;
  const json::value document = answer.json();
  boost::system::error_code error;
  const json::value* result = document.find_pointer("/results/0/add", error);
  if (result == nullptr) {
    return session.fail(Exit::kUnknown, "the response contains no sum; check --endpoints");
  }
  session.show(bytes_in(*result, "value") + "\n", *result);
  return Exit::kOk;
}

Exit delete_by_prefix(Session& session, const Arguments& arguments) {
  const std::string& group = session.options().group;
  const std::string place = group.empty() ? "the sharded keyspace" : "group " + group;
  if (arguments.text("KEY").empty() &&
      !session.is_confirmed(arguments, "The prefix is empty: this deletes ALL keys of " + place)) {
    return Exit::kUsage;
  }
  (void)explain_wildcard(session, arguments.text("KEY"));
  std::string target = session.keyspace() + "/kv";
  if (arguments.text("KEY").empty()) {
    // The server refuses an empty prefix. This is the lowest key.
    add_key_parameter(target, "start", std::string(1, '\0'));
  } else {
    add_key_parameter(target, "prefix", arguments.text("KEY"));
  }
  return write_once(session, make_request("DELETE", std::move(target))).exit;
}

Exit run_del(Session& session, const Arguments& arguments) {
  if (arguments.has("prefix")) return delete_by_prefix(session, arguments);
  client::Request request = key_request("DELETE", session, arguments);
  const Answer answer = write_once(session, with_conditions(std::move(request), arguments));
  if (answer) {
    session.show("", json::object{{"deleted", answer.response.field("Multiraft-Deleted")}});
  }
  return answer.exit;
}

Exit count_keys(Session& session, std::string target) {
  add_parameter(target, "count_only", "true");
  const Answer answer = session.get(std::move(target));
  if (!answer) return answer.exit;
  const json::value document = answer.json();
  const json::value* count = find_field(document, "count");
  session.show(to_json(count != nullptr ? *count : json::value()), document);
  return Exit::kOk;
}

/// Prints each page when it arrives. Only the first request gets `start`, because a token takes its
/// place.
Exit list_keys(Session& session, const Arguments& arguments, std::string target,
               const std::optional<std::string>& start, uint64_t left) {
  if (arguments.has("count")) {
    if (start) add_key_parameter(target, "start", *start);
    return count_keys(session, std::move(target));
  }
  if (arguments.has("keys-only")) add_parameter(target, "keys_only", "true");

  Page page;
  do {
    std::string query = target;
    add_parameter(query, "limit", std::to_string(std::min<uint64_t>(left, 1000)));
    if (page.next.empty() && start) add_key_parameter(query, "start", *start);
    page = session.get_page(query + page.next, "items", "a page of keys");
    if (page.exit != Exit::kOk) return page.exit;
    for (const json::value& item : page.items) {
      if (!session.shows_tables()) {
        session.show_item(item);
      } else {
        session.write(printable(bytes_in(item, "key")));
        if (!arguments.has("keys-only")) {
          session.write("\t" + printable(bytes_in(item, "value")));
        }
        session.write("\n");
      }
    }
    left -= std::min<uint64_t>(left, page.items.size());
  } while (!page.next.empty() && left > 0);
  return Exit::kOk;
}

Exit run_scan(Session& session, const Arguments& arguments) {
  uint64_t limit = UINT64_MAX;
  if (arguments.has("limit")) {
    limit = parse_number(arguments.text("limit")).value_or(0);
    if (limit == 0) return session.refuse_usage("--limit must be a number, 1 or more");
  }
  const Result<KeySpan> span = span_in(arguments);
  if (!span) return session.refuse_usage(span.status().message());
  const bool has_id = arguments.has("snapshot-id");
  if ((has_id || arguments.has("snapshot")) && !require_sharded_keyspace(session, "a snapshot")) {
    return Exit::kUsage;
  }
  if (!has_id) (void)explain_wildcard(session, arguments.text("PREFIX"));
  if (arguments.has("snapshot")) {
    if (looks_like_snapshot_id(arguments.text("PREFIX"))) {
      return session.refuse_usage(
          "--snapshot takes a new snapshot: to read an existing one, use --snapshot-id ID");
    }
    CommandSnapshots snapshots(session);
    backup::Snapshot snapshot;
    if (auto failure = snapshots.holder().take(*span, snapshot)) {
      return explain_failure(session, std::move(*failure));
    }
    return list_keys(session, arguments, "/v1/kv?" + snapshot.parameter(), std::nullopt, limit);
  }
  std::string target = session.keyspace() + "/kv";
  if (has_id) add_parameter(target, "snapshot", arguments.text("snapshot-id"));
  std::optional<std::string> start;
  if (arguments.has("start")) start = span->start;
  if (arguments.has("end")) {
    add_key_parameter(target, "end", span->end);
  } else if (!start && (!has_id || !span->start.empty())) {
    add_key_parameter(target, "prefix", span->start);
  }
  return list_keys(session, arguments, std::move(target), start, limit);
}

Exit run_txn(Session& session, const Arguments& arguments) {
  auto text = read_input(arguments.text("FILE"), limits::kHttpBodyBytesMax, "a transaction");
  if (!text) return session.refuse_usage(text.status().message());
  // With an idempotency key, a transaction that only reads would go through the log.
  const bool may_write = text->find("\"put\"") != text->npos ||
                         text->find("\"delete\"") != text->npos ||
                         text->find("\"add\"") != text->npos;
  client::Request request = make_post(session.keyspace() + "/txn", std::move(*text));
  const Answer answer =
      may_write ? write_once(session, std::move(request)) : session.call(std::move(request));
  if (!answer) return answer.exit;
  const json::value document = answer.json();
  session.show(to_json(document), document);
  const json::value* succeeded = find_field(document, "succeeded");
  return succeeded != nullptr && *succeeded == false ? Exit::kPrecondition : Exit::kOk;
}

void print_event(Session& session, const ServerEvent& event) {
  const json::value data = parse_json(event.data);
  if (!data.is_object()) return;
  if (session.shows_tables()) {
    session.write(event.name + "\t" + printable(bytes_in(data, "key")) + "\t" +
                  printable(bytes_in(data, "value")) + "\n");
  } else {
    json::object line = data.as_object();
    line["event"] = event.name;
    line["index"] = event.id;
    session.show_item(line);
  }
  session.flush();
}

/// Only the last change of an index has the index as its id, but all have it as their etag.
ServerEvent with_own_index(ServerEvent event) {
  const json::value data = parse_json(event.data);
  if (std::string etag = bytes_in(data, "etag"); !etag.empty()) event.id = std::move(etag);
  // Except the values of transactions across ranges, which name their index.
  if (std::string index = bytes_in(data, "index"); !index.empty()) event.id = std::move(index);
  return event;
}

/// Where a watch continues. Several changes can have the same index, and a stream can break between
/// them. Such an index is requested again, and the changes that were printed are skipped.
class WatchPosition {
 public:
  explicit WatchPosition(std::optional<uint64_t> from) : index_(from) {}

  /// Begins a new stream. Returns the index after which it must start, if that is known.
  std::optional<uint64_t> resume() {
    received_ = 0;
    return printed_ > 0 ? std::optional<uint64_t>(*index_ - 1) : index_;
  }
  /// True if the event is a change that has not been printed yet.
  bool take(const ServerEvent& event) {
    if (event.name == "lagging") end_in_order();
    const std::optional<uint64_t> index = parse_number(event.id);
    if (!index || index < index_) return false;  // Progress of a member that is behind.
    const bool is_progress = event.name == "progress";
    if (index != index_ || is_progress) printed_ = received_ = 0;
    index_ = index;
    if (is_progress || ++received_ <= printed_) return false;
    ++printed_;
    return true;
  }
  /// The server has ended the stream, which it never does in the middle of an index.
  void end_in_order() {
    if (received_ > 0) printed_ = received_ = 0;
  }
  bool is_known() const { return index_.has_value(); }

 private:
  std::optional<uint64_t> index_;
  uint64_t printed_ = 0;   ///< Changes of `index_`; 0 if it is known to be complete.
  uint64_t received_ = 0;  ///< Changes of `index_` in the current stream.
};

/// Only the consumer of the output can replace what it has derived from the lost history.
Exit end_watch(Session& session, Result<client::Response> response, bool has_begun) {
  const Answer answer = session.judge(std::move(response));
  if (has_begun && (answer.is_other_cluster || answer.response.status == 410)) {
    session.complain(
        "the watch cannot continue, and the changes that it has printed may be incomplete or "
        "undone: start a new watch, and then scan the keys");
  }
  return answer.exit;
}

Exit watch_with_checkpoints(Session& session, const Arguments& arguments) {
  if (!require_sharded_keyspace(session, "a watch with checkpoints")) return Exit::kUsage;
  ChangePrinter printer(session);
  if (const Status opened = printer.open(arguments); !opened) {
    return session.refuse_usage(opened.message());
  }
  session.spread_load();
  backup::Failure end = backup::read_changes(session.client(), session.environment(),
                                             {KeySpan::with_prefix(arguments.text("PREFIX")),
                                              printer.first_position(), printer.checkpoint_ns()},
                                             printer);
  const bool is_gone = backup::is_history_gone(end);
  const Exit exit = explain_failure(session, std::move(end));
  if (is_gone) {
    session.complain(
        "the watch cannot continue: begin again without a position, and scan the keys. A feed "
        "keeps changes for longer; see `multiraftctl help feed`");
  }
  return exit;
}

/// Runs until interrupted. If the stream breaks it continues at the same place, on any server.
Exit run_watch(Session& session, const Arguments& arguments) {
  constexpr std::chrono::milliseconds kPause(200);
  if (arguments.has("checkpoint") || arguments.has("position") || arguments.has("position-file")) {
    return watch_with_checkpoints(session, arguments);
  }
  std::string target = session.keyspace() + "/watch";
  add_key_parameter(target, "prefix", arguments.text("PREFIX"));
  const std::optional<uint64_t> from = parse_number(arguments.text("from-index"));
  if (arguments.has("from-index") && !from)
    return session.refuse_usage("--from-index must be a number");
  if (from) add_parameter(target, "from_index", std::to_string(*from));
  WatchPosition position(from);
  // Replaces `position` once the keys are in several ranges.
  client_core::ResumePoint<ServerEvent, std::string> merged;
  std::string history;  // To which the position belongs. Nodes of 0.3.0 name none.
  bool has_begun = false;
  bool is_outage_reported = false;
  session.spread_load();
  for (;;) {
    client::Request request = make_request("GET", target);
    if (!merged.position().empty()) {
      request.fields.push_back({"Last-Event-ID", merged.position()});
    } else if (const auto after = position.resume(); after && has_begun) {
      request.fields.push_back({"Last-Event-ID", std::to_string(*after)});
    }
    if (!request.fields.empty() && !history.empty()) {
      request.fields.push_back({"Multiraft-History", history});
    }
    std::string stream_history;
    request.on_stream = [&stream_history](const client::Response& head) {
      stream_history = head.field("Multiraft-History");
    };
    merged.rewind();
    const char* excess = nullptr;
    client::EventStream events([&](const ServerEvent& event) {
      if (excess != nullptr) return;
      has_begun = true;
      is_outage_reported = false;
      if (!event.id.empty() && !stream_history.empty()) history = stream_history;
      if (event.id.empty() && (event.name == "put" || event.name == "delete")) {
        if (!merged.hold(event, event.data.size())) excess = client_core::kTooManyHeldChanges;
      } else if (!event.id.empty() && !parse_number(event.id)) {
        for (const ServerEvent& change : merged.advance(event.id)) print_event(session, change);
      } else if (const ServerEvent indexed = with_own_index(event); position.take(indexed)) {
        print_event(session, indexed);
      }
    });
    auto response = session.client().call(std::move(request), [&](std::string_view bytes) {
      if (!events.feed(bytes)) excess = client::kEventIsTooLarge;
      return excess == nullptr;
    });
    if (excess != nullptr) return session.fail(Exit::kFailure, excess);
    if (!is_stream(response)) {
      const bool can_resume = position.is_known() || !merged.position().empty();
      const bool waits = response
                             ? has_begun && is_outage(response->status)
                             : can_resume && response.status().code() != StatusCode::kWrongNode &&
                                   !is_revoked_certificate(response.status());
      if (!waits) return end_watch(session, std::move(response), has_begun);
      if (!std::exchange(is_outage_reported, true)) session.report_outage(response);
      std::this_thread::sleep_for(kPause);
      continue;
    }
    // Only with chunks can the end of a stream be distinguished from a broken connection.
    if (response->field("Transfer-Encoding") == "chunked") position.end_in_order();
    std::this_thread::sleep_for(kPause);
  }
}

}  // namespace

std::vector<Command> key_commands() {
  return {
      {"get",
       "Prints the value of a key.",
       {{"KEY", "the key"}},
       {kConsistency, kSnapshotIdOption},
       run_get,
       kShowsGroup},
      {"put",
       "Writes a key.",
       {{"KEY", "the key"}, {"VALUE", "the value; - reads it from standard input"}},
       {{"ttl", "SECONDS", "the key is removed after this time"},
        kIfMatch,
        {"if-none-match", "", "only if the key does not exist"}},
       run_put,
       kShowsGroup},
      {"add",
       "Adds a number to a counter, and prints the sum.",
       {{"KEY", "the key; a missing key counts as 0"}, {"N", "the number, which may be negative"}},
       {{"ttl", "SECONDS", "if the key is created, it is removed after this time"}},
       run_add,
       kShowsGroup},
      {"del",
       "Deletes a key, or all keys with a prefix.",
       {{"KEY", "the key"}},
       {kIfMatch,
        {"prefix", "", "delete all keys that begin with KEY; an empty KEY asks for confirmation"},
        {"yes", "", "do not ask for confirmation"}},
       run_del,
       kShowsGroup,
       {excludes("if-match", {"prefix"}, "an ETag belongs to a single key"),
        needs("yes", {"prefix"}, "the deletion of one key asks no question"),
        excludes("output", {"prefix"}, "the deletion of a prefix prints nothing")}},
      {"scan",
       "Lists keys and values in byte order.",
       {{"PREFIX", "only keys with this prefix", false}},
       {kStartOption,
        kEndOption,
        {"limit", "N", "at most this many keys"},
        {"keys-only", "", "print the keys without their values"},
        {"count", "", "print only the number of keys"},
        {"snapshot", "", "read all keys as of one instant"},
        kSnapshotIdOption},
       run_scan,
       kShowsGroup,
       {excludes("count", {"limit", "keys-only"}), excludes("snapshot", {"snapshot-id"})}},
      {"txn",
       "Runs a transaction, and exits with status 4 if a comparison fails.",
       {{"FILE", "JSON with \"compare\", \"then\" and \"else\"; - reads standard input", true,
         Dash::kStandardStream}},
       {},
       run_txn,
       kShowsGroup},
      {"watch",
       "Prints changes as they happen.",
       {{"PREFIX", "only keys with this prefix", false}},
       {{"from-index", "N", "begin with the changes after this index"},
        kCheckpointOption,
        kPositionOption,
        kPositionFileOption},
       run_watch,
       kShowsGroup,
       {excludes("from-index", {"checkpoint", "position", "position-file"},
                 "a watch with checkpoints continues at a --position"),
        excludes("position", {"position-file"})}},
      export_command(),
      import_command(),
  };
}

}  // namespace multiraft::cli
