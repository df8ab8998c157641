#pragma once
// The bodies of GET and POST /v1/restores, for both the server and its clients.

#include <string>
#include <string_view>

#include "multiraft/status.h"
#include "registry/restore.h"

namespace multiraft::backup {

std::string restores_json(const registry::Restores& restores);
/// Ignores unknown fields, because a later release may add some.
Result<registry::Restores> parse_restores(std::string_view body);

std::string restore_update_json(const registry::UpdateRestore& update);
/// kInvalidArgument names the field that is wrong or unknown.
Result<registry::UpdateRestore> parse_restore_update(std::string_view body);

}  // namespace multiraft::backup
