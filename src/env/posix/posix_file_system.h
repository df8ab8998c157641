#pragma once
// FileSystem on Linux: pread, pwritev, fdatasync, flock.

#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "env/file_system.h"
#include "env/posix/unique_fd.h"

namespace multiraft::env {

/// More than one worker needs to open a segment; several workers may do so at the same time.
inline constexpr size_t kReservedDescriptors = 16;

/// Keeps some file descriptors in reserve, so that the log can always open its next segment, even
/// if connections have used up all others. Thread-safe.
class PosixFileSystem final : public FileSystem {
 public:
  PosixFileSystem() { refill_reserve(); }

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode,
                                     bool direct = false) override;
  Status create_directories(const std::string& path) override;
  Result<std::vector<std::string>> list(const std::string& path) override;
  Result<bool> exists(const std::string& path) override;
  Status rename(const std::string& from, const std::string& to) override;
  Status remove(const std::string& path) override;
  Status remove_all(const std::string& path) override;
  Status sync_directory(const std::string& path) override;
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) override;
  Result<SpaceInfo> space(const std::string& path) override;
  Status copy_ownership(const std::string& model, File& file) override;

 private:
  /// Like open(2), but uses the reserve if there are no more descriptors.
  UniqueFd open_descriptor(const std::string& path, int flags);
  /// Closes one reserved descriptor. False if none is left.
  bool release_reserved();
  /// As far as descriptors are available.
  void refill_reserve();

  Mutex mutex_;
  std::vector<UniqueFd> reserve_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::env
