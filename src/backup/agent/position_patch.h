#pragma once
// Writes a long position as its difference from an earlier one, so that the ranges that have not
// changed take no space (docs/formats/continuous-backup.md).

#include <optional>
#include <string>
#include <string_view>

namespace multiraft::agent {

/// nullopt unless both are in the packed form of docs/formats/watch.md.
std::optional<std::string> make_position_patch(std::string_view earlier, std::string_view position);
/// nullopt if the patch is malformed.
std::optional<std::string> apply_position_patch(std::string_view earlier, std::string_view patch);

}  // namespace multiraft::agent
