#pragma once
// Writes operations, and the results of creating groups, as JSON.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/administration.h"

namespace multiraft::rest {

/// The name in JSON and in metrics, such as "change_members".
const char* operation_kind_name(service::OperationKind kind);

/// {"operation":"N"}, or {} if there was nothing to do.
std::string operation_reference_text(service::OperationId id);
/// The first operation of the page.
std::string operation_text(const service::OperationPage& page);
/// {"operations":[...],"next_page_token"?}
std::string operations_text(const service::OperationPage& page);

/// 201 for a new group, 200 for one that already existed, 202 if no leader was seen in time.
uint16_t status_of(const service::NewGroupResult& group);
std::optional<service::Error> error_of(const service::NewGroupResult& group);
/// [{"id":7,"status":201},{"id":8,"status":409,"detail":"..."}]
std::string new_groups_text(const std::vector<service::NewGroupResult>& groups);

/// What was done for groups that lost their majority, or what would be done.
std::string recovery_text(const service::RecoveryAnswer& answer, bool dry_run);

/// What the registry lacks, or what it has learnt.
std::string rebuild_text(const service::RebuildAnswer& answer, bool dry_run);
/// {"copies":[{"id":"7-12","group":"7",...}],"next_page_token":"7-12"}
std::string set_aside_text(const service::SetAsidePage& page);

}  // namespace multiraft::rest
