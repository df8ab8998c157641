#pragma once
// The names of files in a storage.

#include <cstdint>
#include <string>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::storage {

/// Refuses an absolute path, and a path with an empty, "." or ".." component. Names may come from
/// the files of a backup, and must not lead out of the storage.
Status check_name(std::string_view name);
/// Joins two paths, either of which may be empty.
std::string join_names(std::string_view directory, std::string_view name);

/// The 16 hexadecimal digits that make the name of a temporary file or a part unique.
std::string unique_tag(uint64_t random);
bool is_unique_tag(std::string_view text);
/// The name under which a directory storage writes `name` until the file is complete.
std::string temporary_name(std::string_view name, uint64_t random);
bool is_temporary_name(std::string_view name);

}  // namespace multiraft::storage
