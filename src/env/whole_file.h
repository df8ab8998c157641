#pragma once
// Reads a whole file into memory, up to a limit.

#include <cstddef>
#include <string>

#include "env/file_system.h"

namespace multiraft::env {

/// Like FileSystem::read_file(), whose limit is 256 MiB, for a file that a user has named. A larger
/// file is refused unread, and a pipe or device as soon as it exceeds the limit (kInvalidArgument).
Result<std::string> read_whole_file(FileSystem& fs, const std::string& path, size_t mib_max);
/// The same for a file that is open.
Result<std::string> read_whole_file(File& file, size_t mib_max);

}  // namespace multiraft::env
