#pragma once
// The token of the built-in admin. A node needs only its hash to recognize it.

#include <string>
#include <string_view>
#include <vector>

#include "multiraft/status.h"
#include "security/directory.h"

namespace multiraft::security {

std::string new_admin_token();

/// Parses admin.token.sha256: one hash per line, and possibly none.
Result<std::vector<std::string>> parse_token_hashes(std::string_view text);

/// The hashes of all tokens that a directory accepts. A node directory ignores admin.token, because
/// a copy that was left there would otherwise survive every rotation.
Result<std::vector<std::string>> read_admin_token_hashes(const Files& files);

}  // namespace multiraft::security
