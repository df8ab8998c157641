#pragma once
// The bodies of GET and POST /v1/restores, for both the server and its clients.

#include <string>
#include <string_view>

#include "multiraft/status.h"
#include "registry/restore.h"

namespace multiraft::responses {
struct Restores;
}

namespace multiraft::backup {

std::string restores_json(const registry::Restores& restores);
/// Fails if a record could be misunderstood, as one with an unknown state.
Result<registry::Restores> restores_from(const responses::Restores& shown);

std::string restore_update_json(const registry::UpdateRestore& update);
/// kInvalidArgument names the field that is wrong or unknown.
Result<registry::UpdateRestore> parse_restore_update(std::string_view body);

}  // namespace multiraft::backup
