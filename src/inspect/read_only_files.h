#pragma once
// A file system that allows no changes. Tools that only read use it, so that they cannot do harm by
// mistake and work on read-only copies.

#include "env/file_system.h"

namespace multiraft::inspect {

/// Opens every file for reading, whatever mode is requested. Operations that would change
/// anything fail with kConflict. Takes no locks. As thread-safe as `files`, which must outlive
/// it.
class ReadOnlyFiles final : public env::FileSystem {
 public:
  explicit ReadOnlyFiles(env::FileSystem& below) : below_(below) {}

  Result<std::unique_ptr<env::File>> open(const std::string& path, env::OpenMode, bool) override {
    return below_.open(path, env::OpenMode::kRead);
  }
  Result<std::vector<std::string>> list(const std::string& path) override {
    return below_.list(path);
  }
  Result<bool> exists(const std::string& path) override { return below_.exists(path); }
  Result<env::SpaceInfo> space(const std::string& path) override { return below_.space(path); }

  Status create_directories(const std::string& path) override { return refuse(path); }
  Status rename(const std::string& from, const std::string&) override { return refuse(from); }
  Status remove(const std::string& path) override { return refuse(path); }
  Status remove_all(const std::string& path) override { return refuse(path); }
  Status sync_directory(const std::string& path) override { return refuse(path); }
  Result<std::unique_ptr<env::FileLock>> lock(const std::string& path) override {
    return refuse(path);
  }

 private:
  static Status refuse(const std::string& path) {
    return {StatusCode::kConflict, path + ": opened for reading only"};
  }

  env::FileSystem& below_;
};

}  // namespace multiraft::inspect
