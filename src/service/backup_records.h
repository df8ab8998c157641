#pragma once
// Which changes concern the records of backups, and what the cluster version allows of them.

#include "registry/view.h"
#include "service/administration.h"
#include "service/authorization.h"

namespace multiraft::service {

bool is_about_backups(const Change& change);

/// Refuses a change of these records, or a grant of the role `backup`, that the cluster version
/// does not allow. A report only loses the fields that are too new.
Refusal fit_backup_change(Change& change, const registry::RegistryView& view);

}  // namespace multiraft::service
