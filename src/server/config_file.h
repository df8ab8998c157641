#pragma once
// The file of -config: lines `name = value`, as base/typed_text.h reads them.

#include <string>
#include <vector>

#include "env/file_system.h"
#include "multiraft/status.h"

namespace multiraft::server {

struct Setting {
  std::string name;
  std::string value;
  std::string place;  ///< "FILE:LINE", for messages.
};

/// The settings in the order of their lines; the caller checks names and values. kInvalidArgument
/// names the line and the cause, also for a name that comes twice with different values.
Result<std::vector<Setting>> read_config_file(env::FileSystem& fs, const std::string& path);

/// Refuses a URL, "-", and a path that was written for a shell, such as ~/data, $HOME/data or one
/// in quotes, unless a node's state is there.
Status check_typed_path(env::FileSystem& fs, const std::string& path);

}  // namespace multiraft::server
