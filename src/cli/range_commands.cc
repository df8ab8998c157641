// The command range: parts of the sharded keyspace.

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <vector>

#include "base/base64.h"
#include "cli/session.h"
#include "client/api/groups.h"

namespace multiraft::cli {
namespace {

std::string boundary_text(const std::string& key, std::string_view if_empty) {
  return key.empty() ? std::string(if_empty) : "\"" + printable(key) + "\"";
}

/// Adds texts for people to the object of a range.
void make_readable(json::value& row) {
  const auto range = responses::from_json<responses::Range>(row);
  json::object& fields = row.as_object();
  fields["from"] = boundary_text(range.start, "(first key)");
  fields["to"] = boundary_text(range.end, "(last key)");
  fields["nodes"] = member_ids(range.members);
}

const std::vector<Column> kReplicaColumns = {
    {"NODE", "id"}, {"TYPE", "type"}, {"LEADER", "leader"}, {"LAG", "lag"}, {"API", "api_address"}};

const std::vector<Column> kRangeColumns = {{"RANGE", "id"},      {"FROM", "from"},
                                           {"TO", "to"},         {"VERSION", "version"},
                                           {"LEADER", "leader"}, {"NODES", "nodes"}};

/// `order` is the name of both the option and the list in the response.
Exit list_top_ranges(Session& session, const Arguments& arguments, const char* order) {
  constexpr uint64_t kTopMax = 100;
  const auto limit = parse_number(arguments.text(order));
  if (!limit || *limit == 0 || *limit > kTopMax) {
    return session.refuse_usage("--" + std::string(order) + " takes a number from 1 to 100");
  }
  const auto answer = session.call(client_api::list_top_ranges(*limit));
  if (!answer) return answer.exit;
  json::array ranges = rows_of(answer.document, order);
  if (session.shows_tables()) std::ranges::for_each(ranges, make_readable);
  for (const uint64_t node : answer->missing_nodes) {
    session.complain("node " + std::to_string(node) +
                     " has not reported, so the list lacks any ranges that it leads");
  }
  session.show_rows({{"RANGE", "id"},
                     {"FROM", "from"},
                     {"TO", "to"},
                     {"LEADER", "leader"},
                     {"SIZE", "size_bytes"},
                     {"WRITES/S", "writes_per_s"},
                     {"READS/S", "reads_per_s"}},
                    json::object{{"ranges", std::move(ranges)},
                                 {"missing_nodes", json::array(answer->missing_nodes.begin(),
                                                               answer->missing_nodes.end())}},
                    "ranges");
  return Exit::kOk;
}

Exit run_range_list(Session& session, const Arguments& arguments) {
  const auto is_given = [&arguments](const char* option) { return arguments.has(option); };
  if (std::ranges::count_if(std::array{"key", "busiest", "largest"}, is_given) > 1) {
    return session.refuse_usage("give only one of --key, --busiest and --largest");
  }
  for (const char* order : {"busiest", "largest"}) {
    if (is_given(order)) return list_top_ranges(session, arguments, order);
  }
  json::array ranges;
  const auto list = arguments.has("key") ? client_api::find_range(arguments.text("key"))
                                         : client_api::list_ranges();
  const Exit exit = session.for_each_page(list, [&](const Answer& page) {
    for (json::value& range : rows_of(page.document, "ranges")) {
      if (session.shows_tables()) make_readable(range);
      ranges.push_back(std::move(range));
    }
  });
  if (exit != Exit::kOk) return exit;
  std::vector<Column> columns = kRangeColumns;
  columns.push_back({"SIZE", "size_bytes"});
  columns.push_back({"WRITES/S", "writes_per_s"});
  columns.push_back({"READS/S", "reads_per_s"});
  columns.push_back({"FOOTPRINT", "footprint_bytes"});
  session.show_rows(columns, json::object{{"ranges", std::move(ranges)}}, "ranges");
  return Exit::kOk;
}

Exit run_range_show(Session& session, const Arguments& arguments) {
  if (!parse_number(arguments.text("RANGE"))) return session.refuse_usage(kRangeIsANumber);
  const auto answer = session.call(client_api::get_range(arguments.text("RANGE")));
  if (!answer) return answer.exit;
  json::value range = answer.document;
  if (session.shows_tables()) make_readable(range);
  session.show_card({{"range", "id"},
                     {"from", "from"},
                     {"to", "to"},
                     {"version", "version"},
                     {"leader", "leader"},
                     {"size", "size_bytes"},
                     {"history", "history_bytes"},
                     {"requests", "idempotency_bytes"},
                     {"footprint", "footprint_bytes"},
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
    if (answer->locks) {
      session.write("\n");
      session.show_rows({{"LOCKED KEY", "key"},
                         {"HOME", "home"},
                         {"COORDINATOR", "coordinator"},
                         {"AGE MS", "age_ms"}},
                        range, "locks.oldest");
    }
  }
  return Exit::kOk;
}

Exit run_range_split(Session& session, const Arguments& arguments) {
  const std::string key = encode_base64(arguments.text("KEY"));
  json::object body{{"keys_base64", json::array{key}}};
  if (arguments.has("sticky")) {
    const auto seconds = parse_number(arguments.text("sticky"));
    if (!seconds) return session.refuse_usage("--sticky takes a number of seconds");
    body["sticky_seconds"] = *seconds;
  }
  const Answer answer = session.call(client_api::split_ranges(body));
  if (!answer) return answer.exit;
  json::array ranges = rows_of(answer.document, "ranges");
  for (json::value& range : ranges) make_readable(range);
  session.show(to_table(kRangeColumns, ranges), answer.document);
  return Exit::kOk;
}

Exit run_range_release(Session& session, const Arguments& arguments) {
  // So many of the longest keys fit into the body of a request.
  constexpr size_t kKeysPerRequest = 10;
  const bool is_all = arguments.has("all");
  if (is_all == arguments.has("KEY")) return session.refuse_usage("give either a KEY or --all");
  std::vector<std::string> keys;
  const auto list =
      is_all ? client_api::list_ranges() : client_api::find_range(arguments.text("KEY"));
  const Exit exit = session.for_each_page(list, [&keys](const auto& page) {
    for (const responses::Range& range : page->ranges) {
      if (!range.start.empty()) keys.push_back(range.start);
    }
  });
  if (exit != Exit::kOk) return exit;
  if (!is_all && (keys.empty() || keys.front() != arguments.text("KEY"))) {
    return session.fail(Exit::kNotFound,
                        "no range begins at this key; `range list` shows the boundaries");
  }
  for (size_t next = 0; next < keys.size();) {
    json::array batch;
    for (; next < keys.size() && batch.size() < kKeysPerRequest; ++next) {
      batch.emplace_back(encode_base64(keys[next]));
    }
    const Answer answer = session.call(
        client_api::release_boundaries(json::object{{"keys_base64", std::move(batch)}}));
    if (!answer) return answer.exit;
  }
  session.show("released boundaries: " + std::to_string(keys.size()) + "\n",
               json::object{{"released", keys.size()}});
  return Exit::kOk;
}

}  // namespace

std::vector<Command> range_commands() {
  return {
      {"range list",
       "Lists the ranges of the sharded keyspace.",
       {},
       {{"key", "KEY", "only the range that holds this key"},
        {"busiest", "N", "only the N ranges whose leaders serve the most requests, at most 100"},
        {"largest", "N", "only the N largest ranges, at most 100"}},
       run_range_list,
       kShowsCluster},
      {"range show",
       "Shows a range, its load and its members.",
       {{"RANGE", "the number of the range"}},
       {},
       run_range_show,
       kShowsCluster},
      {"range split",
       "Splits a range and waits until both parts have leaders.",
       {{"KEY", "the first key of the upper part"}},
       {{"sticky", "SECONDS", "keep the boundary for this long even if the nodes run with -merge"}},
       run_range_split,
       kShowsCluster | kChanges},
      {"range release",
       "Lets automatic merges remove a boundary that was set manually.",
       {{"KEY", "the first key of a range", false}},
       {{"all", "", "release every boundary"}},
       run_range_release,
       kShowsCluster | kChanges},
  };
}

}  // namespace multiraft::cli
