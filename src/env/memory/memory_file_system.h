#pragma once
// Files in the memory of the process. Unlike the simulated disk it has no faults, and any thread
// may use it.

#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "env/file_system.h"

namespace multiraft::env {

/// Paths are compared as they are written: "a/b" and "a//b" differ. Only files can be renamed. An
/// open file keeps its content when it is removed.
class MemoryFileSystem final : public FileSystem {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode, bool direct) override;
  Status create_directories(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& path) override;
  Result<bool> exists(const std::string& path) override;
  Status rename(const std::string& from, const std::string& to) override;
  Status remove(const std::string& path) override;
  Status remove_all(const std::string& path) override;
  Status sync_directory(const std::string& path) override;
  /// Always succeeds: no other process sees these files.
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override;
  /// Never full, and of size 0, so that nobody sets a part of it aside as a reserve.
  Result<SpaceInfo> space(const std::string& path) override;

 private:
  struct Content;
  class OpenFile;

  bool is_directory(const std::string& path) const MR_REQUIRES(mutex_);
  bool has_parent(const std::string& path) const MR_REQUIRES(mutex_);

  Mutex mutex_;
  std::map<std::string, std::shared_ptr<Content>> names_
      MR_GUARDED_BY(mutex_);  ///< Null for a directory.
};

}  // namespace multiraft::env
