// set-aside: lists, reads, exports and deletes the copies that recoveries have kept.

#include <absl/time/time.h>

#include <boost/json/serialize.hpp>
#include <string>
#include <utility>

#include "backup/set_aside.h"
#include "cli/session.h"
#include "client/api/cluster.h"
#include "client/api/recovery.h"

namespace multiraft::cli {
namespace {

Exit run_list_copies(Session& session, const Arguments&) {
  const auto nodes = session.call(client_api::list_nodes());
  if (!nodes) return nodes.exit;
  Exit exit = Exit::kOk;
  json::array rows;
  for (const responses::Node& node : nodes->nodes) {
    const std::string id = std::to_string(node.id);
    const auto add_rows = [&](const TypedAnswer<responses::SetAsideCopies>& page) {
      for (const responses::SetAsideCopy& copy : page->copies) {
        if (copy.error) session.complain(*copy.error);
      }
      for (json::value& row : rows_of(page.document, "copies")) {
        row.as_object()["node"] = node.id;
        rows.push_back(std::move(row));
      }
    };
    const Exit listed = node.state == "dead"
                            ? Exit::kUnavailable
                            : session.for_each_page(client_api::list_copies(id), add_rows);
    if (listed == Exit::kNotAllowed) return listed;
    if (listed != Exit::kOk) {
      exit = session.fail(listed, "node " + id + " has not listed its copies; retry when it is up");
    }
  }
  const std::vector<Column> columns = {
      {"NODE", "node"},     {"COPY", "id"},    {"GROUP", "group"}, {"START", "keys.start"},
      {"END", "keys.end"},  {"TERM", "term"},  {"INDEX", "index"}, {"BYTES", "bytes"},
      {"REASON", "reason"}, {"SAVED", "saved"}};
  session.show_rows(columns, json::object{{"copies", std::move(rows)}}, "copies");
  return exit;
}

/// Runs `download(target)` for the copy that the arguments name.
template <class Download>
Exit download_copy(Session& session, const Arguments& arguments, const Download& download) {
  const std::string& node = arguments.text("NODE");
  if (arguments.text("COPY").empty()) return session.refuse_usage("COPY is empty");
  // This reports an unknown node or a missing role with the usual exit status.
  const Answer first = session.call(client_api::list_copies(node).with_parameter("limit", "1"));
  if (!first) return first.exit;
  const Status status =
      download(client_api::download_copy(node, arguments.text("COPY")).request.target);
  return status ? Exit::kOk : explain_backup_error(session, status);
}

Exit run_read_copy(Session& session, const Arguments& arguments) {
  const auto print = [&](std::string_view key, const kv::StoredValue& stored) {
    if (!key.starts_with(arguments.text("prefix"))) return;
    json::object row;
    put_bytes(row, "key", key);
    put_bytes(row, "value", stored.value);
    if (stored.expires_at) {
      const absl::Time time = absl::FromUnixMillis(static_cast<int64_t>(stored.expires_at.value));
      row["expires_at"] = absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", time, absl::UTCTimeZone());
    }
    session.write(json::serialize(row) + "\n");
  };
  return download_copy(session, arguments, [&](const std::string& target) {
    return backup::read_set_aside(session.client(), target, print);
  });
}

Exit run_export_copy(Session& session, const Arguments& arguments) {
  return download_copy(session, arguments, [&](const std::string& target) -> Status {
    const auto file = backup::export_set_aside(session.client(), target, session.environment(),
                                               arguments.text("DIR"));
    if (!file) return file.status();
    session.show_fields(
        {{"file", file->name}, {"group", to_string(file->group)}, {"bytes", file->bytes}});
    return Status::ok();
  });
}

Exit run_delete_copies(Session& session, const Arguments& arguments) {
  const std::string& node = arguments.text("NODE");
  std::vector<std::string> ids = {arguments.text("COPY")};
  if (ids.front().empty()) return session.refuse_usage("COPY is empty");
  if (ids.front() == "all") {
    ids.clear();
    const Exit listed = session.for_each_page(client_api::list_copies(node), [&](const auto& page) {
      for (const responses::SetAsideCopy& copy : page->copies) ids.push_back(copy.id);
    });
    if (listed != Exit::kOk || ids.empty()) return listed;
  }
  const std::string what =
      ids.size() == 1 ? "the copy " + ids.front() : std::to_string(ids.size()) + " copies";
  if (!session.is_confirmed(arguments, "This permanently deletes " + what + " on node " + node +
                                           ", including any writes that the cluster lacks.")) {
    return Exit::kUsage;
  }
  for (const std::string& id : ids) {
    const Answer deleted = session.call(client_api::delete_copy(node, id));
    if (!deleted) return deleted.exit;
  }
  return Exit::kOk;
}

}  // namespace

std::vector<Command> set_aside_commands() {
  const ArgumentSpec node = {"NODE", "the node that has the copy"};
  const ArgumentSpec copy = {"COPY", "the id that set-aside list shows"};
  return {
      {"set-aside list",
       "Lists the copies that recoveries have set aside on all nodes.",
       {},
       {},
       run_list_copies,
       kShowsCluster},
      {"set-aside read",
       "Prints the keys of a copy as JSON lines, which import accepts.",
       {node, copy},
       {{"prefix", "PREFIX", "only keys with this prefix"}},
       run_read_copy,
       kUsesCluster},
      {"set-aside export",
       "Saves a copy as a partial backup, for backup restore --only or group restore.",
       {node, copy, {"DIR", "the directory of the new backup"}},
       {},
       run_export_copy,
       kShowsCluster},
      {"set-aside delete",
       "Permanently deletes one copy, or all copies of a node.",
       {node, {"COPY", "the id that set-aside list shows, or the word all"}},
       {{"yes", "", "do not ask for confirmation"}},
       run_delete_copies,
       kChangesCluster},
  };
}

}  // namespace multiraft::cli
