// The records of backups, which `multiraftctl backup save` and `backup follow` keep up to date.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "api/backup_json.h"
#include "http/uri.h"
#include "responses/writer.h"
#include "rest/handlers.h"

namespace multiraft::rest {
namespace {

using Backups = std::vector<service::BackupHealth>;

/// Decodes the name in the path. If no backup can have it, answers and returns false.
bool take_backup_name(Call& call, std::string& name) {
  if (!http::percent_decode(call.path.name, name)) name.clear();
  std::string wrong = registry::fault_of(registry::ReportBackup{name});
  if (wrong.empty()) return true;
  send_problem(*call.exchange, std::move(wrong));
  return false;
}

/// Returns false, and sends nothing, if there is no such record.
bool send_backup_record(http::Exchange& exchange, const Backups& backups, const std::string& name) {
  const auto found = std::ranges::find_if(
      backups, [&name](const service::BackupHealth& each) { return each.record.name == name; });
  if (found == backups.end()) return false;
  send_json(exchange, responses::body_text(api::backup_response(*found)));
  return true;
}

/// Responds with the record as it is after the change.
template <class Command>
void change_backup_record(Call& call, Command command) {
  auto show = [&admin = call.context.admin, name = command.name](http::ExchangePtr exchange,
                                                                 const service::ChangeAnswer&) {
    admin.list_backups([name, exchange = std::move(exchange)](const service::Reply<Backups>& list) {
      if (exchange->is_abandoned()) return;
      if (list.is_ok() && send_backup_record(*exchange, list.value(), name)) return;
      // A 503 would claim that the change was not applied.
      send_error(*exchange, {StatusCode::kUnknownOutcome,
                             "the record was deleted meanwhile, or this node cannot read the "
                             "registry; retry the request"});
    });
  };
  start_change(call, std::move(command), std::move(show));
}

}  // namespace

void list_backup_records(Call& call) {
  call.context.admin.list_backups(json_if_ok(std::move(call.exchange), [](const Backups& backups) {
    responses::BackupRecords list;
    for (const auto& backup : backups) list.backups.push_back(api::backup_response(backup));
    return responses::body_text(list);
  }));
}

void show_backup_record(Call& call) {
  std::string name;
  if (!take_backup_name(call, name)) return;
  const auto show = [name](const http::ExchangePtr& exchange, const Backups& backups) {
    if (send_backup_record(*exchange, backups, name)) return;
    send_error(*exchange, {StatusCode::kNotFound,
                           "there is no backup " + name + "; multiraftctl backup list shows them",
                           {},
                           "no_such_backup"});
  };
  call.context.admin.list_backups(if_ok(std::move(call.exchange), show));
}

void put_backup_record(Call& call) {
  registry::ReportBackup report;
  if (!take_backup_name(call, report.name)) return;
  std::string wrong = api::parse_backup_report(call.body, report);
  if (wrong.empty()) wrong = registry::fault_of(report);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  change_backup_record(call, std::move(report));
}

void post_backup_event(Call& call) {
  registry::NoteBackupEvent event;
  if (!take_backup_name(call, event.name)) return;
  std::string wrong = api::parse_backup_event(call.body, event);
  if (wrong.empty()) wrong = registry::fault_of(event);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  change_backup_record(call, std::move(event));
}

void delete_backup_record(Call& call) {
  registry::DeleteBackup deletion;
  if (!take_backup_name(call, deletion.name)) return;
  start_change(call, std::move(deletion), then_no_content);
}

}  // namespace multiraft::rest
