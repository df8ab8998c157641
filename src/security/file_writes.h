#pragma once
// Writes several files of a security directory, so that whoever could read them still can.

#include <string>
#include <vector>

#include "env/file_system.h"
#include "multiraft/status.h"

namespace multiraft::security {

/// Ends the name of a file that an interrupted command may leave. The next attempt replaces it.
inline constexpr const char* kStagedSuffix = ".tmp";

struct FileWrite {
  std::string name;
  std::string content;
  /// A file that is replaced keeps its owner and mode. A new file gets those of this file, or with
  /// "." the owner of the directory. Without a model it is private to the caller.
  std::string model = {};
};
using FileWrites = std::vector<FileWrite>;

/// Prepares all files before it replaces any, so that a full disk or a missing permission changes
/// nothing. It then replaces them in their order, each one atomically and durably.
Status write_files(env::FileSystem& fs, const std::string& directory, const FileWrites& writes);

/// Durable. It is not an error if a file is missing.
Status remove_files(env::FileSystem& fs, const std::string& directory,
                    const std::vector<std::string>& names);

}  // namespace multiraft::security
