#pragma once
// Files and directories. All calls block, so choose a suitable thread. Every error message names
// the file, the offset if there is one, and errno in words.

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "multiraft/status.h"

namespace multiraft::env {

enum class OpenMode : uint8_t {
  kRead,
  kReadWrite,  ///< The file must exist.
  kCreate,     ///< Read and write; created if it does not exist.
  kCreateNew,  ///< kAlreadyExists if it exists.
};

/// An open file. Reads may run in parallel, writes may not. The destructor closes the file.
class File {
 public:
  virtual ~File() = default;

  /// Reads up to buffer.size() bytes at `offset`; fewer only at the end of the file.
  virtual Result<size_t> read_at(uint64_t offset, std::span<char> buffer) = 0;
  /// Writes everything or fails. Not durable before a sync. kNoSpace if the disk or the quota is
  /// full (ENOSPC, EDQUOT).
  virtual Status write_at(uint64_t offset, std::span<const std::string_view> parts) = 0;
  /// Makes the data, and the size needed to read it, durable (fdatasync). A failure is final: a
  /// repeated sync would wrongly report success (trap 30).
  virtual Status sync_data() = 0;
  virtual Status sync_all() = 0;  ///< fsync: also times and permissions.
  virtual Status truncate(uint64_t size) = 0;
  /// Writes zeros over [offset, offset + size). The blocks are then allocated, so that overwriting
  /// them later changes no metadata.
  virtual Status zero(uint64_t offset, uint64_t size) = 0;
  virtual Result<uint64_t> size() = 0;
  virtual const std::string& path() const = 0;
  /// The file descriptor for io_uring; -1 if there is none (simulation).
  virtual int descriptor() const = 0;
};

/// Held until this is destroyed or the process ends.
class FileLock {
 public:
  virtual ~FileLock() = default;
};

struct SpaceInfo {
  uint64_t free_bytes = 0;
  uint64_t total_bytes = 0;
  /// How many files can still be created, and can exist in total; total 0: no limit.
  uint64_t free_files = 0;
  uint64_t total_files = 0;
};

class FileSystem {
 public:
  virtual ~FileSystem() = default;

  virtual Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode,
                                             bool direct = false) = 0;
  virtual Status create_directories(const std::string& path) = 0;
  /// Names without their path, in no particular order, without "." and "..".
  virtual Result<std::vector<std::string>> list(const std::string& path) = 0;
  virtual Result<bool> exists(const std::string& path) = 0;
  /// Atomic. Durable after a sync_directory() of both parent directories.
  virtual Status rename(const std::string& from, const std::string& to) = 0;
  virtual Status remove(const std::string& path) = 0;      ///< A file; kNotFound if there is none.
  virtual Status remove_all(const std::string& path) = 0;  ///< A tree; ok if there is none.
  virtual Status sync_directory(const std::string& path) = 0;
  /// kUnavailable if another process holds the lock; the message says which.
  virtual Result<std::unique_ptr<FileLock>> lock(const std::string& path) = 0;
  virtual Result<SpaceInfo> space(const std::string& path) = 0;
  /// Gives `file` the owner, group and mode of the file `model`; kConflict if the caller may not.
  /// A directory as the model gives only its owner and group, and only if the caller is root. A
  /// file system without owners does nothing.
  virtual Status copy_ownership(const std::string& /*model*/, File& /*file*/) {
    return Status::ok();
  }

  /// Reads a whole file; for small ones.
  Result<std::string> read_file(const std::string& path);
  /// Replaces the file by `content`, atomically and durably (temporary file, sync, rename,
  /// directory sync): after a crash it has either the old or the new content.
  Status write_file_atomically(const std::string& path, std::string_view content);
};

}  // namespace multiraft::env
