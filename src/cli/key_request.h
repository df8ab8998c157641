#pragma once
// Names one key in a request so that no proxy changes it on its way.

#include <optional>
#include <string>
#include <string_view>

#include "multiraft/client.h"

namespace multiraft::cli {

/// Proxies decode a path, merge its slashes and resolve its dots, so only a key that none of this
/// changes goes into the path. Any other goes into the query, as key_base64.
std::string key_target(const std::string& keyspace, std::string_view key);

/// Servers of 0.1.0 accept a key only in the path. If `target` has its key in the query, this
/// returns the target for them.
std::optional<std::string> with_key_in_path(std::string_view target);
/// True if such a server has refused a key in the query.
bool refuses_key_in_query(const client::Response& response);

}  // namespace multiraft::cli
