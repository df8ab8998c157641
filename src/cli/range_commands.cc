// The command range: parts of the sharded keyspace.

#include <absl/strings/escaping.h>

#include <string>
#include <utility>

#include "cli/session.h"

namespace multiraft::cli {
namespace {

/// A border as it appears in a table. Keys that are not text arrive as base64.
std::string border_of(const json::value& range, const std::string& name,
                      std::string_view if_empty) {
  const std::string key = bytes_in(range, name);
  return key.empty() ? std::string(if_empty) : "\"" + printable(key) + "\"";
}

/// Adds texts for people to the answer of the node.
void make_readable(json::value& range) {
  if (!range.is_object()) return;
  json::object& fields = range.as_object();
  fields["from"] = border_of(range, "start", "(first key)");
  fields["to"] = border_of(range, "end", "(last key)");
  fields["nodes"] = member_ids(range);
}

const std::vector<Column> kReplicaColumns = {
    {"NODE", "id"}, {"TYPE", "type"}, {"LEADER", "leader"}, {"LAG", "lag"}, {"API", "api_address"}};

const std::vector<Column> kRangeColumns = {{"RANGE", "id"},      {"FROM", "from"},
                                           {"TO", "to"},         {"VERSION", "version"},
                                           {"LEADER", "leader"}, {"NODES", "nodes"}};

Exit run_range_list(Session& session, const Arguments& arguments) {
  json::array ranges;
  Page page;
  do {
    const std::string query = arguments.has("key")
                                  ? "key=" + client::percent_encode(arguments.text("key"))
                                  : "limit=1000" + page.next;
    page = session.get_page("/v1/ranges?" + query, "ranges", "a list of ranges");
    if (page.exit != Exit::kOk) return page.exit;
    for (json::value& range : page.items) {
      if (session.shows_tables()) make_readable(range);
      ranges.push_back(std::move(range));
    }
  } while (!page.next.empty());
  std::vector<Column> columns = kRangeColumns;
  columns.push_back({"SIZE", "size_bytes"});
  columns.push_back({"WRITES/S", "writes_per_s"});
  columns.push_back({"READS/S", "reads_per_s"});
  session.show_rows(columns, json::object{{"ranges", std::move(ranges)}}, "ranges");
  return Exit::kOk;
}

Exit run_range_show(Session& session, const Arguments& arguments) {
  if (!parse_number(arguments.text("RANGE"))) return session.refuse_usage(kRangeIsANumber);
  const Answer answer =
      session.get("/v1/ranges/" + client::percent_encode(arguments.text("RANGE")));
  if (!answer) return answer.exit;
  json::value range = answer.json();
  if (session.shows_tables()) make_readable(range);
  session.show_card({{"range", "id"},
                     {"from", "from"},
                     {"to", "to"},
                     {"version", "version"},
                     {"leader", "leader"},
                     {"size", "size_bytes"},
                     {"writes/s", "writes_per_s"},
                     {"reads/s", "reads_per_s"},
                     {"bytes/s", "bytes_per_s"},
                     {"full", "full"},
                     {"not split", "not_split"},
                     {"rule", "placement.rule"},
                     {"faults", "placement.faults"},
                     {"placement", "placement.reasons"},
                     {"operation", "operation"},
                     {"locks", "locks.count"}},
                    range);
  if (session.shows_tables()) {
    session.write("\n");
    session.show_rows(kReplicaColumns, range, "members");
    if (const json::value* locks = find_field(range, "locks")) {
      session.write("\n");
      session.show_rows({{"LOCKED KEY", "key"},
                         {"HOME", "home"},
                         {"COORDINATOR", "coordinator"},
                         {"AGE MS", "age_ms"}},
                        *locks, "oldest");
    }
  }
  return Exit::kOk;
}

Exit run_range_split(Session& session, const Arguments& arguments) {
  const std::string key = absl::Base64Escape(arguments.text("KEY"));
  json::object body{{"keys_base64", json::array{key}}};
  if (arguments.has("sticky")) {
    const auto seconds = parse_number(arguments.text("sticky"));
    if (!seconds) return session.refuse_usage("--sticky takes a number of seconds");
    body["sticky_seconds"] = *seconds;
  }
  const Answer answer = session.call(make_request("POST", "/v1/ranges/split", body));
  if (!answer) return answer.exit;
  json::value document = answer.json();
  if (session.shows_tables()) {
    for (json::value& range : document.at("ranges").as_array()) make_readable(range);
  }
  session.show_rows(kRangeColumns, document, "ranges");
  return Exit::kOk;
}

}  // namespace

std::vector<Command> range_commands() {
  return {
      {"range list",
       "Lists the ranges of the sharded keyspace.",
       {},
       {{"key", "KEY", "only the range that holds this key"}},
       run_range_list},
      {"range show",
       "Shows a range, its load and its members.",
       {{"RANGE", "the number of the range"}},
       {},
       run_range_show},
      {"range split",
       "Splits a range and waits until both parts have leaders.",
       {{"KEY", "the first key of the upper part"}},
       {{"sticky", "SECONDS", "keep the parts from being merged automatically for this long"}},
       run_range_split},
  };
}

}  // namespace multiraft::cli
