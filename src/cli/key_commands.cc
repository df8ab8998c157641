// The commands get, put, add, max, append, del, scan and txn.

#include <absl/strings/numbers.h>

#include <algorithm>
#include <array>
#include <boost/json/serialize.hpp>
#include <optional>
#include <string>
#include <utility>

#include "base/base64.h"
#include "base/limits.h"
#include "cli/conditions.h"
#include "cli/input.h"
#include "cli/key_watch_command.h"
#include "cli/rows/transfer.h"
#include "cli/session.h"
#include "cli/snapshot_use.h"
#include "cli/tuple_text.h"
#include "client/api/keys.h"
#include "client/problem.h"

namespace multiraft::cli {
namespace {

using client_api::add_key_parameter;
using client_api::add_parameter;
using client_api::Call;

const OptionSpec kConsistency = {"consistency", "HOW",
                                 "linearizable (default), lease, or local: possibly stale"};
const OptionSpec kIfMatch = {"if-match", "ETAG",
                             "only if the key has this ETag; * matches any existing key"};
const OptionSpec kTupleOption = {"tuple", "JSON",
                                 "the key is KEY followed by this tuple, such as [17,\"ada\"]"};

/// The span of --tuple in the subspace `prefix`. It starts at the key of that tuple.
Result<KeySpan> tuple_span_in(const Arguments& arguments, const std::string& prefix) {
  const Result<Tuple> tuple = parse_tuple(arguments.text("tuple"));
  if (!tuple) return tuple.status();
  return Subspace(prefix).span(*tuple);
}

/// Runs a command for one key, whose KEY then includes the --tuple.
template <Exit (*kRun)(Session&, const Arguments&)>
Exit with_tuple(Session& session, const Arguments& arguments) {
  if (!arguments.has("tuple")) return kRun(session, arguments);
  const Result<KeySpan> span = tuple_span_in(arguments, arguments.text("KEY"));
  if (!span) return session.refuse_usage(span.status().message());
  Arguments packed = arguments;
  packed.set("KEY", span->start);
  return kRun(session, packed);
}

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

Result<std::string> value_in(const Arguments& arguments) {
  if (arguments.text("VALUE") != "-") return arguments.text("VALUE");
  return read_input("-", limits::kValueBytesMax, "a value");
}

Exit run_put(Session& session, const Arguments& arguments) {
  Result<std::string> value = value_in(arguments);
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

Exit run_append(Session& session, const Arguments& arguments) {
  const Result<std::string> value = value_in(arguments);
  if (!value) return session.refuse_usage(value.status().message());
  json::object append{{"prefix_base64", encode_base64(arguments.text("PREFIX"))},
                      {"value_base64", encode_base64(*value)}};
  if (arguments.has("ttl")) append["ttl"] = parse_number(arguments.text("ttl")).value_or(0);
  const std::string body = R"({"then":[{"append":)" + to_json(append) + "}]}";
  const auto answer = write_once(session, client_api::run_transaction(session.group(), body));
  if (!answer) return answer.exit;
  if (answer->results.empty() || !answer->results.front().append) {
    return session.fail(Exit::kUnknown, "the response contains no key; check --endpoints");
  }
  session.show(printable(answer->results.front().append->key) + "\n",
               rows_of(answer.document, "results").front().at("append"));
  return Exit::kOk;
}

Exit delete_span(Session& session, const KeySpan& span) {
  // An empty bound is open. It would come from an unset variable more often than on purpose.
  if (span.start.empty() || span.end.empty()) {
    return session.refuse_usage("the start and the end of the span must not be empty");
  }
  if (span.start >= span.end) return session.refuse_usage("--end must sort after --start");
  Call<> deletion = client_api::delete_span(session.group());
  add_key_parameter(deletion.request, "start", span.start);
  add_key_parameter(deletion.request, "end", span.end);
  return write_once(session, std::move(deletion)).exit;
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

Exit delete_one_key(Session& session, const Arguments& arguments) {
  Call<> deletion = client_api::delete_key(session.group(), arguments.text("KEY"));
  const Answer answer = write_once(session, with_conditions(std::move(deletion), arguments));
  if (answer) {
    session.show("", json::object{{"deleted", answer.response.field("Multiraft-Deleted")}});
  }
  return answer.exit;
}

Exit run_del(Session& session, const Arguments& arguments) {
  if (arguments.has("KEY") == arguments.has("start")) {
    return session.refuse_usage("give either a KEY or --start and --end");
  }
  if (arguments.has("start")) {
    return delete_span(session, {arguments.text("start"), arguments.text("end")});
  }
  if (!arguments.has("prefix")) return with_tuple<delete_one_key>(session, arguments);
  if (!arguments.has("tuple")) return delete_by_prefix(session, arguments);
  // The key of ["a"] is also a prefix of the key of ["a\u0000b"], which must stay.
  const Result<KeySpan> span = tuple_span_in(arguments, arguments.text("KEY"));
  return span ? delete_span(session, *span) : session.refuse_usage(span.status().message());
}

/// With --tuple, a scan shows the tuple of each key that has one.
std::optional<json::array> shown_tuple(const Arguments& arguments, std::string_view key) {
  if (!arguments.has("tuple")) return std::nullopt;
  const Result<Tuple> tuple = Subspace(arguments.text("PREFIX")).unpack(key);
  if (!tuple) return std::nullopt;
  return tuple_to_json(*tuple);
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
        const std::optional<json::array> tuple = shown_tuple(arguments, item.key);
        session.write((tuple ? printable_message(json::serialize(*tuple)) : printable(item.key)) +
                      (is_keys_only ? "" : "\t" + printable(item.value.value_or(""))) + "\n");
      }
    } else {
      json::array rows = rows_of(page.document, "items");
      for (size_t i = 0; i < std::min(rows.size(), page->items->size()); ++i) {
        if (auto tuple = shown_tuple(arguments, (*page->items)[i].key)) {
          rows[i].as_object()["tuple"] = std::move(*tuple);
        }
        session.show_item(rows[i]);
      }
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
  const bool has_tuple = arguments.has("tuple");
  const Result<KeySpan> span =
      has_tuple ? tuple_span_in(arguments, arguments.text("PREFIX")) : span_in(arguments);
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
  add_option(scan.request, arguments, "consistency", "consistency");
  add_option(scan.request, arguments, "snapshot-id", "snapshot");
  std::optional<std::string> start;
  if (arguments.has("start") || (has_tuple && !span->start.empty())) start = span->start;
  if (arguments.has("end") || has_tuple) {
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
  const bool may_write =
      std::ranges::any_of(std::array{"\"put\"", "\"delete\"", "\"add\"", "\"max\"", "\"append\""},
                          [&](const char* name) { return text->contains(name); });
  auto call = client_api::run_transaction(session.group(), std::move(*text));
  const auto answer =
      may_write ? write_once(session, std::move(call)) : session.call(std::move(call));
  if (!answer) return answer.exit;
  session.show(to_json(answer.document), answer.document);
  return answer->succeeded ? Exit::kOk : Exit::kPrecondition;
}

}  // namespace

std::vector<Command> key_commands() {
  return {
      {"get",
       "Prints the value of a key.",
       {{"KEY", "the key"}},
       {kConsistency, kSnapshotIdOption, kTupleOption},
       with_tuple<run_get>,
       kShowsGroup},
      {"put",
       "Writes a key.",
       {{"KEY", "the key"}, {"VALUE", "the value; - reads it from standard input"}},
       {{"ttl", "SECONDS", "the key is removed after this time"},
        kIfMatch,
        {"if-none-match", "", "only if the key does not exist"},
        kTupleOption},
       with_tuple<run_put>,
       kShowsGroup},
      {"add",
       "Adds a number to a counter, and prints the sum.",
       {{"KEY", "the key; a missing key counts as 0"}, {"N", "the number, which may be negative"}},
       {{"ttl", "SECONDS", "if the key is created, it is removed after this time"},
        {"at-least", "NUMBER", "refuse to lower the counter below this number"},
        {"at-most", "NUMBER", "refuse to raise the counter above this number"},
        {"delete-at-zero", "", "delete the key if the sum is 0"},
        kTupleOption},
       with_tuple<run_add>,
       kShowsGroup,
       {excludes("ttl", {"delete-at-zero"}, "a counter ends either at a time or at 0")}},
      {"max",
       "Raises a counter to a number, unless it is higher already.",
       {{"KEY", "the key, which is created if it is missing"},
        {"N", "the number, which may be negative"}},
       {kTupleOption},
       with_tuple<run_max>,
       kShowsGroup},
      {"append",
       "Writes a new key at the end of a log, and prints that key.",
       {{"PREFIX", "the prefix of the log, which must have no other keys"},
        {"VALUE", "the value; - reads it from standard input"}},
       {{"ttl", "SECONDS", "the key is removed after this time"}},
       run_append,
       kShowsGroup},
      {"del",
       "Deletes a key, all keys with a prefix, or all keys of a span.",
       {{"KEY", "the key", false}},
       {kIfMatch,
        {"prefix", "", "delete all keys that begin with KEY; an empty KEY asks for confirmation"},
        kStartOption,
        kEndOption,
        {"tuple", "JSON",
         "the key is KEY followed by this tuple; with --prefix, longer tuples that begin with it "
         "are deleted too"},
        {"yes", "", "do not ask for confirmation"}},
       run_del,
       kShowsGroup,
       {excludes("if-match", {"prefix", "start"}, "an ETag belongs to a single key"),
        needs("yes", {"prefix"}, "the deletion of one key asks no question"),
        excludes("output", {"prefix"}, "the deletion of a prefix prints nothing"),
        excludes("start", {"prefix", "tuple"}),
        excludes("output", {"start"}, "the deletion of a span prints nothing"),
        needs("start", {"end"}), needs("end", {"start"})}},
      {"scan",
       "Lists keys and values in byte order.",
       {{"PREFIX", "only keys with this prefix", false}},
       {kStartOption,
        kEndOption,
        {"tuple", "JSON",
         "only this tuple after PREFIX, and longer ones that begin with it; prints tuples instead "
         "of keys"},
        {"limit", "N", "at most this many keys"},
        {"keys-only", "", "print the keys without their values"},
        {"count", "", "print only the number of keys"},
        kConsistency,
        {"snapshot", "", "read all keys as of one instant"},
        kSnapshotIdOption},
       run_scan,
       kShowsGroup,
       {excludes("count", {"limit", "keys-only"}), excludes("snapshot", {"snapshot-id"}),
        excludes("tuple", {"start", "end"}),
        excludes("consistency", {"snapshot", "snapshot-id"}, "a snapshot has only one state")}},
      {"txn",
       "Runs a transaction, and exits with status 4 if a comparison fails.",
       {{"FILE", "JSON with \"compare\", \"then\" and \"else\"; - reads standard input", true,
         Dash::kStandardStream}},
       {},
       run_txn,
       kShowsGroup},
      key_watch_command(),
      export_command(),
      import_command(),
  };
}

}  // namespace multiraft::cli
