#pragma once
// Reads input files.

#include <cstddef>
#include <string>
#include <string_view>

#include "multiraft/status.h"

namespace multiraft::cli {

/// Reads a whole file; "-" means standard input. Stops with kTooLarge as soon as it has read more
/// than `bytes_max`. For that message, `what` names the contents, as in "a value".
Result<std::string> read_input(const std::string& path, size_t bytes_max, std::string_view what);

/// TMPDIR, or /var/tmp, which unlike /tmp is rarely kept in memory.
std::string temporary_directory();

}  // namespace multiraft::cli
