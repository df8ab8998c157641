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
#include "cli/rows/transfer.h"
#include "cli/session.h"
#include "cli/snapshot_use.h"
#include "client/api/keys.h"
#include "client/core/resume_point.h"
#include "client/event_stream.h"
#include "client/problem.h"

namespace multiraft::cli {
namespace {

using client::ServerEvent;
using client_api::add_key_parameter;
using client_api::add_parameter;
using client_api::Call;

const OptionSpec kConsistency = {"consistency", "HOW",
                                 "linearizable (default), lease, or local: possibly stale"};
const OptionSpec kIfMatch = {"if-match", "ETAG",
                             "only if the key has this ETag; * matches any existing key"};

std::string without_quotes(std::string_view etag) {
  if (etag.size() >= 2 && etag.front() == '"') etag = etag.substr(1, etag.size() - 2);
  return std::string(etag);
}

/// The write is retried on other nodes if the cluster can make sure that it is applied only once.
template <class Response>
TypedAnswer<Response> write_once(Session& session, Call<Response> call) {
  // A write with an idempotency key cannot list several ETags.
  call.request.adds_idempotency_key =
      std::ranges::none_of(call.request.fields, [](const client::Field& field) {
        return field.name == "If-Match" && field.value.find(',') != std::string::npos;
      });
  return session.call(std::move(call));
}

/// Adds the option as the parameter `name`, if it was given.
void add_option(client::Request& request, const Arguments& arguments, std::string_view option,
                std::string_view name) {
  if (arguments.has(option)) add_parameter(request, name, arguments.text(option));
}

Exit run_get(Session& session, const Arguments& arguments) {
  if (arguments.has("snapshot-id") && !require_sharded_keyspace(session, "a snapshot"))
    return Exit::kUsage;
  const auto read = [&](auto call) -> Answer {
    add_option(call.request, arguments, "consistency", "consistency");
    add_option(call.request, arguments, "snapshot-id", "snapshot");
    return session.call(std::move(call));
  };
  const bool is_document = !session.shows_tables();
  const std::string& key = arguments.text("KEY");
  const Answer answer = is_document ? read(client_api::get_item(session.group(), key))
                                    : read(client_api::get_value(session.group(), key));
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
  Result<std::string> value = arguments.text("VALUE");
  if (*value == "-") value = read_input("-", limits::kValueBytesMax, "a value");
  if (!value) return session.refuse_usage(value.status().message());
  Call<> put = client_api::put_value(session.group(), arguments.text("KEY"), std::move(*value));
  add_option(put.request, arguments, "ttl", "ttl");
  const Answer answer = write_once(session, with_conditions(std::move(put), arguments));
  if (answer) {
    session.show("", json::object{{"etag", without_quotes(answer.response.field("ETag"))}});
  }
  return answer.exit;
}

/// Copies an argument or option, if it was given. False if it is no signed 64-bit integer.
bool take_integer(const Arguments& arguments, std::string_view name, json::object& fields,
                  std::string_view field) {
  int64_t number = 0;
  if (!arguments.has(name)) return true;
  if (!absl::SimpleAtoi(arguments.text(name), &number)) return false;
  fields[field] = std::to_string(number);
  return true;
}

Exit refuse_integer(Session& session, std::string_view name) {
  return session.refuse_usage(std::string(name) +
                              " must be a signed 64-bit integer, such as 1 or -5");
}

Exit run_max(Session& session, const Arguments& arguments) {
  json::object max{{"key_base64", encode_base64(arguments.text("KEY"))}};
  if (!take_integer(arguments, "N", max, "to")) return refuse_integer(session, "N");
  const std::string body = R"({"then":[{"max":)" + to_json(max) + "}]}";
  const auto answer = write_once(session, client_api::run_transaction(session.group(), body));
  if (answer) session.show("", json::object());
  return answer.exit;
}

Exit run_add(Session& session, const Arguments& arguments) {
  json::object add{{"key_base64", encode_base64(arguments.text("KEY"))}};
  if (!take_integer(arguments, "N", add, "by")) return refuse_integer(session, "N");
  if (!take_integer(arguments, "at-least", add, "at_least")) {
    return refuse_integer(session, "--at-least");
  }
  if (!take_integer(arguments, "at-most", add, "at_most")) {
    return refuse_integer(session, "--at-most");
  }
  if (arguments.has("delete-at-zero")) add["delete_at_zero"] = true;
  if (arguments.has("ttl")) add["ttl"] = parse_number(arguments.text("ttl")).value_or(0);
  const std::string body = R"({"then":[{"add":)" + to_json(add) + "}]}";
  const auto answer = write_once(session, client_api::run_transaction(session.group(), body));
  if (!answer) return answer.exit;
  if (answer->results.empty() || !answer->results.front().add) {
    return session.fail(Exit::kUnknown, "the response contains no sum; check --endpoints");
  }
  session.show(answer->results.front().add->value.value_or("") + "\n",
               rows_of(answer.document, "results").front().at("add"));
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
  Call<> deletion = client_api::delete_span(group);
  if (arguments.text("KEY").empty()) {
    // The server refuses an empty prefix. This is the lowest key.
    add_key_parameter(deletion.request, "start", std::string(1, '\0'));
  } else {
    add_key_parameter(deletion.request, "prefix", arguments.text("KEY"));
  }
  return write_once(session, std::move(deletion)).exit;
}

Exit run_del(Session& session, const Arguments& arguments) {
  if (arguments.has("prefix")) return delete_by_prefix(session, arguments);
  Call<> deletion = client_api::delete_key(session.group(), arguments.text("KEY"));
  const Answer answer = write_once(session, with_conditions(std::move(deletion), arguments));
  if (answer) {
    session.show("", json::object{{"deleted", answer.response.field("Multiraft-Deleted")}});
  }
  return answer.exit;
}

/// Prints each page when it arrives. Only the first request gets `start`, because a token takes its
/// place.
Exit list_keys(Session& session, const Arguments& arguments, const Call<responses::KeyPage>& scan,
               const std::optional<std::string>& start, uint64_t left) {
  const bool is_keys_only = arguments.has("keys-only");
  std::string token;
  do {
    auto call = Call<responses::KeyPage>(scan).with_parameter("page_token", token);
    if (token.empty() && start) add_key_parameter(call.request, "start", *start);
    if (arguments.has("count")) {
      const auto answer = session.call(std::move(call));
      if (answer) session.show(std::to_string(answer->count.value_or(0)) + "\n", answer.document);
      return answer.exit;
    }
    if (is_keys_only) add_parameter(call.request, "keys_only", "true");
    add_parameter(call.request, "limit", std::to_string(std::min<uint64_t>(left, 1000)));
    const auto page = read_key_page(session, std::move(call));
    if (!page) return page.exit;
    if (session.shows_tables()) {
      for (const auto& item : *page->items) {
        session.write(printable(item.key) +
                      (is_keys_only ? "" : "\t" + printable(item.value.value_or(""))) + "\n");
      }
    } else {
      for (const json::value& item : rows_of(page.document, "items")) session.show_item(item);
    }
    left -= std::min<uint64_t>(left, page->items->size());
    token = page->next_page_token.value_or("");
  } while (!token.empty() && left > 0);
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
  auto scan = arguments.has("count") ? client_api::count_keys(session.group())
                                     : client_api::scan_keys(session.group());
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
    add_parameter(scan.request, "snapshot", snapshot.id);
    return list_keys(session, arguments, scan, std::nullopt, limit);
  }
  add_option(scan.request, arguments, "snapshot-id", "snapshot");
  std::optional<std::string> start;
  if (arguments.has("start")) start = span->start;
  if (arguments.has("end")) {
    add_key_parameter(scan.request, "end", span->end);
  } else if (!start && (!has_id || !span->start.empty())) {
    add_key_parameter(scan.request, "prefix", span->start);
  }
  return list_keys(session, arguments, scan, start, limit);
}

Exit run_txn(Session& session, const Arguments& arguments) {
  auto text = read_input(arguments.text("FILE"), limits::kHttpBodyBytesMax, "a transaction");
  if (!text) return session.refuse_usage(text.status().message());
  // With an idempotency key, a transaction that only reads would go through the log.
  const bool may_write = text->find("\"put\"") != text->npos ||
                         text->find("\"delete\"") != text->npos ||
                         text->find("\"add\"") != text->npos || text->find("\"max\"") != text->npos;
  auto call = client_api::run_transaction(session.group(), std::move(*text));
  const auto answer =
      may_write ? write_once(session, std::move(call)) : session.call(std::move(call));
  if (!answer) return answer.exit;
  session.show(to_json(answer.document), answer.document);
  return answer->succeeded ? Exit::kOk : Exit::kPrecondition;
}

void print_event(Session& session, const ServerEvent& event) {
  const json::value data = parse_json(event.data);
  if (!data.is_object()) return;
  if (session.shows_tables()) {
    const auto change = responses::from_json<responses::Change>(data);
    session.write(event.name + "\t" + printable(change.key) + "\t" +
                  printable(change.value.value_or("")) + "\n");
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
  const auto change = responses::from_text<responses::Change>(event.data);
  // Except the values of transactions across ranges, which name their index.
  const uint64_t index = change.index.value_or(change.etag);
  if (index != 0) event.id = std::to_string(index);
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
  client_api::Failure end =
      backup::read_changes(session.client(), session.environment(),
                           {KeySpan::with_prefix(arguments.text("PREFIX")),
                            printer.first_position(), printer.checkpoint_ns()},
                           printer);
  const bool is_gone = client_api::is_history_gone(end);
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
  Call<> watch =
      client_api::watch_keys(session.group()).with_key("prefix", arguments.text("PREFIX"));
  const std::optional<uint64_t> from = parse_number(arguments.text("from-index"));
  if (arguments.has("from-index") && !from)
    return session.refuse_usage("--from-index must be a number");
  if (from) add_parameter(watch.request, "from_index", std::to_string(*from));
  WatchPosition position(from);
  // Replaces `position` once the keys are in several ranges.
  client_core::ResumePoint<ServerEvent, std::string> merged;
  std::string history;  // To which the position belongs.
  bool has_begun = false;
  bool is_outage_reported = false;
  session.spread_load();
  for (;;) {
    client::Request request = watch.request;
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
      const bool waits = (response ? has_begun : can_resume) && client_api::is_temporary(response);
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
       {{"ttl", "SECONDS", "if the key is created, it is removed after this time"},
        {"at-least", "NUMBER", "refuse to lower the counter below this number"},
        {"at-most", "NUMBER", "refuse to raise the counter above this number"},
        {"delete-at-zero", "", "delete the key if the sum is 0"}},
       run_add,
       kShowsGroup,
       {excludes("ttl", {"delete-at-zero"}, "a counter ends either at a time or at 0")}},
      {"max",
       "Raises a counter to a number, unless it is higher already.",
       {{"KEY", "the key, which is created if it is missing"},
        {"N", "the number, which may be negative"}},
       {},
       run_max,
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
