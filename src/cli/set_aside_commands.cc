// set-aside: lists, reads, exports and deletes the copies that recoveries have kept.

#include <absl/time/time.h>

#include <boost/json/serialize.hpp>
#include <string>
#include <utility>

#include "backup/set_aside.h"
#include "base/base64.h"
#include "cli/session.h"

namespace multiraft::cli {
namespace {

/// The request is forwarded, because this machine may be unable to reach that node.
std::string copies_target(const std::string& node, const std::string& copy = {}) {
  return "/v1/nodes/" + client::percent_encode(node) + "/set-aside" +
         (copy.empty() ? "" : "/" + client::percent_encode(copy)) + "?forward=1";
}

Page get_all_pages(Session& session, const std::string& target, std::string_view field) {
  Page all;
  do {
    Page page = session.get_page(target + all.next, field, "a list of " + std::string(field));
    if (page.exit != Exit::kOk) return page;
    all.items.insert(all.items.end(), page.items.begin(), page.items.end());
    all.next = page.next;
  } while (!all.next.empty());
  return all;
}

Exit run_list_copies(Session& session, const Arguments&) {
  const Page nodes = get_all_pages(session, "/v1/nodes?limit=1000", "nodes");
  if (nodes.exit != Exit::kOk) return nodes.exit;
  Exit exit = Exit::kOk;
  json::array rows;
  for (const json::value& node : nodes.items) {
    const std::string id = json::serialize(node.at("id"));
    Page copies{Exit::kUnavailable};
    if (text_in(node, "state") != "dead")
      copies = get_all_pages(session, copies_target(id), "copies");
    if (copies.exit == Exit::kNotAllowed) return copies.exit;
    if (copies.exit != Exit::kOk) {
      exit = session.fail(copies.exit,
                          "node " + id + " has not listed its copies; retry when it is up");
    }
    for (json::value& copy : copies.items) {
      if (const std::string error = text_in(copy, "error"); !error.empty()) session.complain(error);
      copy.as_object()["node"] = node.at("id");
      rows.push_back(std::move(copy));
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
  if (const Answer first = session.get(copies_target(node) + "&limit=1"); !first) return first.exit;
  const Status status = download(copies_target(node, arguments.text("COPY")));
  return status ? Exit::kOk : explain_backup_error(session, status);
}

void add_text_or_base64(json::object& row, const std::string& name, std::string_view bytes) {
  const json::value text(json::string_view(bytes.data(), bytes.size()));
  // The parser accepts only UTF-8.
  if (parse_json(json::serialize(text)).is_string()) {
    row[name] = text;
  } else {
    row[name + "_base64"] = encode_base64(bytes);
  }
}

Exit run_read_copy(Session& session, const Arguments& arguments) {
  const auto print = [&](std::string_view key, const kv::StoredValue& stored) {
    if (!key.starts_with(arguments.text("prefix"))) return;
    json::object row;
    add_text_or_base64(row, "key", key);
    add_text_or_base64(row, "value", stored.value);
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
    const Page copies = get_all_pages(session, copies_target(node), "copies");
    if (copies.exit != Exit::kOk || copies.items.empty()) return copies.exit;
    ids.clear();
    for (const json::value& copy : copies.items) ids.push_back(text_in(copy, "id"));
  }
  const std::string what =
      ids.size() == 1 ? "the copy " + ids.front() : std::to_string(ids.size()) + " copies";
  if (!session.is_confirmed(arguments, "This permanently deletes " + what + " on node " + node +
                                           ", including any writes that the cluster lacks.")) {
    return Exit::kUsage;
  }
  for (const std::string& id : ids) {
    const Answer deleted = session.call(make_request("DELETE", copies_target(node, id)));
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
       kUsesCluster},
  };
}

}  // namespace multiraft::cli
