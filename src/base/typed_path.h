#pragma once
// The check of every flag and argument that names a file or a directory.

#include <string_view>

#include "multiraft/status.h"

namespace multiraft {

/// Refuses a URL and "-" with kInvalidArgument. Both are valid relative paths, but a user who types
/// them means another place, and would not find the data there. With "./" in front they pass. A
/// caller for which "-" means standard input or output handles that first.
Status check_local_path(std::string_view path);

}  // namespace multiraft
