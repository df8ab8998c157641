#pragma once
// Temporary files that cannot be left behind.

#include <memory>
#include <string>

#include "env/env.h"
#include "multiraft/status.h"

namespace multiraft::env {

/// Only its owner can open the file. It has no name by the time that it has any data, so it
/// disappears when it is closed, even if the process is killed.
inline Result<std::unique_ptr<File>> create_unnamed_file(Environment& env,
                                                         const std::string& directory) {
  const std::string path = directory + "/multiraft-" + std::to_string(env.random_u64());
  auto file = env.file_system().open(path, OpenMode::kCreateNew);
  if (file) MR_RETURN_IF_ERROR(env.file_system().remove(path));
  return file;
}

}  // namespace multiraft::env
