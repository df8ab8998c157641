#pragma once
// The JSON bodies of the requests below /v1/backups, and of the others that agents make.

#include <string>
#include <string_view>

#include "responses/backups.h"
#include "service/administration.h"

namespace multiraft::api {

/// These set the fields that the body has, and return what is wrong, or an empty string.
std::string parse_backup_report(std::string_view body, registry::ReportBackup& report);
std::string parse_backup_event(std::string_view body, registry::NoteBackupEvent& event);
std::string parse_epoch_request(std::string_view body, registry::BeginEpoch& request);

responses::BackupRecord backup_response(const service::BackupHealth& backup);

}  // namespace multiraft::api
