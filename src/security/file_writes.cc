#include "security/file_writes.h"

#include <string_view>

namespace multiraft::security {
namespace {

Status stage_file(env::FileSystem& fs, const std::string& directory, const FileWrite& write) {
  const std::string path = directory + "/" + write.name;
  const Result<bool> exists = fs.exists(path);
  if (!exists) return exists.status();
  // Root may be writing to another user's directory, so it must not follow a link in this place.
  const auto file = fs.open(path + kStagedSuffix, env::OpenMode::kCreateNew);
  if (!file) return file.status();
  if (*exists || !write.model.empty()) {
    MR_RETURN_IF_ERROR(fs.copy_ownership(*exists ? path : directory + "/" + write.model, **file));
  }
  const std::string_view content = write.content;
  MR_RETURN_IF_ERROR((*file)->write_at(0, {&content, 1}));
  return (*file)->sync_all();
}

}  // namespace

Status write_files(env::FileSystem& fs, const std::string& directory, const FileWrites& writes) {
  std::vector<std::string> staged;
  for (const FileWrite& write : writes) staged.push_back(write.name + kStagedSuffix);
  MR_RETURN_IF_ERROR(remove_files(fs, directory, staged));
  for (const FileWrite& write : writes) {
    if (Status status = stage_file(fs, directory, write); !status) {
      [[maybe_unused]] const Status ignored = remove_files(fs, directory, staged);
      return status;
    }
  }
  for (const FileWrite& write : writes) {
    const std::string path = directory + "/" + write.name;
    MR_RETURN_IF_ERROR(fs.rename(path + kStagedSuffix, path));
    MR_RETURN_IF_ERROR(fs.sync_directory(directory));
  }
  return Status::ok();
}

Status remove_files(env::FileSystem& fs, const std::string& directory,
                    const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    Status removed = fs.remove(directory + "/" + name);
    if (!removed && removed.code() != StatusCode::kNotFound) return removed;
  }
  return fs.sync_directory(directory);
}

}  // namespace multiraft::security
