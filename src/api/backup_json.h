#pragma once
// The JSON bodies of the requests below /v1/backups.

#include <string>
#include <string_view>

#include "service/administration.h"

namespace multiraft::api {

/// Sets the fields of `report` that the body has. Returns what is wrong, or an empty string.
std::string parse_backup_report(std::string_view body, registry::ReportBackup& report);

/// One JSON object, without a line feed.
std::string backup_text(const service::BackupHealth& backup);

}  // namespace multiraft::api
