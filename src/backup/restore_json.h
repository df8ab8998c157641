#pragma once
// The bodies of GET and POST /v1/restores, for both the server and its clients.

#include <string>
#include <string_view>

#include "multiraft/status.h"
#include "registry/restore.h"

namespace multiraft::backup {

struct RestoreHistory {
  bool is_recorded = false;  ///< False if the cluster is too old to record restores.
  registry::Restores restores = {};
  friend bool operator==(const RestoreHistory&, const RestoreHistory&) = default;
};

std::string restores_json(const RestoreHistory& history);
/// Ignores unknown fields, because a later release may add some.
Result<RestoreHistory> parse_restores(std::string_view body);

std::string restore_update_json(const registry::UpdateRestore& update);
/// kInvalidArgument names the field that is wrong or unknown.
Result<registry::UpdateRestore> parse_restore_update(std::string_view body);

}  // namespace multiraft::backup
