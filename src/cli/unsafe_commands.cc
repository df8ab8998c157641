// unsafe: what is left to do when a majority is lost for good.

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <optional>
#include <string>
#include <utility>

#include "base/typed_text.h"
#include "cli/session.h"

namespace multiraft::cli {
namespace {

namespace json = boost::json;

std::optional<json::array> parse_nodes(std::string_view text) {
  json::array nodes;
  for (const std::string_view item : typed_list(text)) {
    if (item.empty()) continue;
    const auto id = parse_number(item);
    if (!id) return std::nullopt;
    nodes.emplace_back(*id);
  }
  return nodes;
}

Answer recover(Session& session, const json::array& lost, bool dry_run) {
  client::Request request;
  request.method = "POST";
  request.target = "/v1/unsafe/recover?wait=10s";
  request.content_type = "application/json";
  request.body = json::serialize(json::object{{"lost", lost}, {"dry_run", dry_run}});
  return dry_run ? session.read(std::move(request)) : session.call(std::move(request));
}

const std::vector<Column>& group_columns() {
  static const std::vector<Column> columns = {{"GROUP", "id"},       {"FROM NODE", "survivor"},
                                              {"TERM", "last_term"}, {"INDEX", "last_index"},
                                              {"LOST", "lost"},      {"LEADER", "has_leader"}};
  return columns;
}

Exit run_recover(Session& session, const Arguments& arguments) {
  const auto lost = parse_nodes(arguments.text("lost"));
  if (!lost || lost->empty()) return session.refuse_usage("as in: unsafe recover --lost 2,3");
  const Answer planned = recover(session, *lost, true);
  if (!planned) return planned.exit;
  const json::value plan = planned.json();
  const size_t groups = plan.at("groups").as_array().size();
  if (const json::array& gone = plan.at("gone").as_array(); !gone.empty()) {
    session.complain("nothing is left of " + std::to_string(gone.size()) + " groups: " +
                     json::serialize(gone) + ". Delete them, or restore them from a backup");
  }
  if (groups == 0 || arguments.has("dry-run")) {
    session.show_rows(group_columns(), plan, "groups");
    return Exit::kOk;
  }
  const std::string consequences =
      std::to_string(groups) + " groups continue with the copies that are left. Writes that only " +
      "nodes " + arguments.text("lost") +
      " had are lost, also acknowledged ones. Never start these nodes again while the others "
      "cannot be reached.";
  if (!arguments.has("yes")) session.show_rows(group_columns(), plan, "groups");
  if (!session.is_confirmed(arguments, consequences)) return Exit::kUsage;
  const Answer recovered = recover(session, *lost, false);
  if (!recovered) return recovered.exit;
  session.show_rows(group_columns(), recovered.json(), "groups");
  return Exit::kOk;
}

Answer rebuild(Session& session, bool dry_run) {
  client::Request request;
  request.method = "POST";
  request.target = "/v1/unsafe/rebuild-registry";
  request.content_type = "application/json";
  request.body = json::serialize(json::object{{"dry_run", dry_run}});
  return dry_run ? session.read(std::move(request)) : session.call(std::move(request));
}

Exit run_rebuild(Session& session, const Arguments& arguments) {
  const std::vector<Column> columns = {
      {"GROUP", "id"}, {"VERSION", "version"}, {"KEYS", "keys"}, {"NODES", "nodes"}};
  const Answer planned = rebuild(session, true);
  if (!planned) return planned.exit;
  const json::value plan = planned.json();
  const auto warn = [&](const char* field, const char* what) {
    const json::array& list = plan.at(field).as_array();
    if (!list.empty()) session.complain(what + (": " + json::serialize(list)));
  };
  warn("silent", "these nodes do not answer, and may know more");
  warn("holes", "no range is known that holds these keys");
  warn("overlaps", "two ranges claim these keys, and the newer one gets them");
  const size_t groups = plan.at("groups").as_array().size();
  session.show_rows(columns, plan, "groups");
  if (groups == 0 || arguments.has("dry-run")) return Exit::kOk;
  if (!session.is_confirmed(
          arguments, std::to_string(groups) + " groups are entered in the registry as shown.")) {
    return Exit::kUsage;
  }
  return rebuild(session, false).exit;
}

}  // namespace

std::vector<Command> unsafe_commands() {
  return {
      {"unsafe recover",
       "Recovers groups that have lost their majority for good, from the copies that are left.",
       {},
       {{"lost", "NODES", "nodes that will never come back, as 2,3"},
        {"dry-run", "", "only show what would be done"},
        {"yes", "", "do not ask"}},
       run_recover},
      {"unsafe rebuild-registry",
       "Adds to the registry the groups and ranges that only their replicas know.",
       {},
       {{"dry-run", "", "only show what would be done"}, {"yes", "", "do not ask"}},
       run_rebuild},
  };
}

}  // namespace multiraft::cli
