#pragma once
// The first half of a migration: reads and verifies the old logs and saved states, and writes new
// ones beside them. The old program ignores those, and none of its own files changes.

#include <string>
#include <string_view>
#include <vector>

#include "env/env.h"
#include "legacy/migration.h"
#include "multiraft/status.h"

namespace multiraft::legacy {

/// `log/N.new` is to become `log/N`.
inline constexpr std::string_view kNewLogSuffix = ".new";

/// Everything is durable when this returns ok. After an error it has been removed again.
Status prepare(env::Environment& env, const MigrationOptions& options);

/// True for `state-G-R`, a saved state of today; false for the old `state-G`.
bool is_new_state(std::string_view name);
/// The names in a directory, sorted; none if it does not exist.
Result<std::vector<std::string>> names_in(env::FileSystem& fs, const std::string& directory);

}  // namespace multiraft::legacy
