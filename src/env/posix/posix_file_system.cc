#include "env/posix/posix_file_system.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include "base/assert.h"
#include "base/coverage.h"
#include "env/posix/errno_text.h"
#include "env/posix/forks.h"
#include "env/posix/posix_file.h"

namespace multiraft::env {
namespace {

/// State directories and backups contain every value, so other users must not read them.
constexpr mode_t kFileMode = 0600;

UniqueFd open_retrying(const char* path, int flags) {
  int fd;
  do {
    fd = ::open(path, flags | O_CLOEXEC, kFileMode);
  } while (fd < 0 && errno == EINTR);
  return UniqueFd(fd);
}

int open_flags(OpenMode mode) {
  switch (mode) {
    case OpenMode::kRead:
      return O_RDONLY;
    case OpenMode::kReadWrite:
      return O_RDWR;
    case OpenMode::kCreate:
      return O_RDWR | O_CREAT;
    case OpenMode::kCreateNew:
      return O_RDWR | O_CREAT | O_EXCL;
  }
  MR_UNREACHABLE("open mode");
}

/// flock() locks belong to the open file, so a second attempt in this process is refused, too.
/// fcntl() locks would be released by any close() of the file in this process.
class PosixFileLock final : public FileLock {
 public:
  explicit PosixFileLock(UniqueFd fd) : fd_(std::move(fd)) {}
  /// Closing does not release the lock while a child has a copy of the descriptor. For the same
  /// reason, a child must not unlock its copy.
  ~PosixFileLock() override {
    if (::getpid() == owner_) ::flock(fd_.get(), LOCK_UN);
  }

 private:
  UniqueFd fd_;
  const pid_t owner_ = ::getpid();
};

/// Describes the holder of the lock, whose id is in the file.
std::string holder_of(int fd) {
  char text[32];
  const ssize_t n = ::pread(fd, text, sizeof text, 0);
  long pid = 0;
  if (n <= 0 || std::from_chars(text, text + n, pid).ec != std::errc()) return "another process";
  const std::string id = " (process " + std::to_string(pid) + ")";
  // Processes in different containers often have the same id.
  return pid == ::getpid() ? "this process" + id + " or another process with the same id"
                           : "another process" + id;
}

void write_holder(int fd) {
  const std::string pid = std::to_string(::getpid()) + "\n";
  // For information only, so it may fail on a full disk: the lock does not depend on it.
  if (::ftruncate(fd, 0) == 0) {
    [[maybe_unused]] const ssize_t n = ::pwrite(fd, pid.data(), pid.size(), 0);
  }
}

}  // namespace

bool PosixFileSystem::release_reserved() {
  MutexLock lock(mutex_);
  if (reserve_.empty()) return false;
  reserve_.pop_back();
  return true;
}

void PosixFileSystem::refill_reserve() {
  MutexLock lock(mutex_);
  while (reserve_.size() < kReservedDescriptors) {
    UniqueFd fd = open_placeholder();
    if (!fd) return;
    reserve_.push_back(std::move(fd));
  }
}

UniqueFd PosixFileSystem::open_descriptor(const std::string& path, int flags) {
  refill_reserve();
  for (;;) {
    UniqueFd fd = open_retrying(path.c_str(), flags);
    const int error = errno;
    // Another thread may take the released descriptor. Ends when the reserve is empty.
    if (fd || (error != EMFILE && error != ENFILE) || !release_reserved()) {
      errno = error;
      return fd;
    }
    MR_COVERAGE("env: a file took a reserved descriptor");
  }
}

Result<std::unique_ptr<File>> PosixFileSystem::open(const std::string& path, OpenMode mode,
                                                    bool direct) {
  UniqueFd fd = open_descriptor(path, open_flags(mode) | (direct ? O_DIRECT : 0));
  if (!fd) {
    return SystemError{errno, "open " + path + (direct ? " for direct access" : "")}.status();
  }
  return std::unique_ptr<File>(std::make_unique<PosixFile>(path, std::move(fd)));
}

Status PosixFileSystem::create_directories(const std::string& path) {
  std::error_code error;
  if (std::filesystem::create_directories(path, error)) {
    // Some file systems have no modes; that must not keep a backup from being written there.
    std::error_code ignored;
    std::filesystem::permissions(path, std::filesystem::perms::owner_all, ignored);
  }
  if (error) return SystemError{error.value(), "create directory " + path}.status();
  return Status::ok();
}

Result<std::vector<std::string>> PosixFileSystem::list(const std::string& path) {
  std::error_code error;
  std::vector<std::string> names;
  std::filesystem::directory_iterator it(path, error);
  while (!error && it != std::filesystem::directory_iterator()) {
    names.push_back(it->path().filename().string());
    it.increment(error);
  }
  if (error) return SystemError{error.value(), "list directory " + path}.status();
  return names;
}

Result<bool> PosixFileSystem::exists(const std::string& path) {
  struct stat info;
  if (::stat(path.c_str(), &info) == 0) return true;
  if (errno == ENOENT || errno == ENOTDIR) return false;
  return SystemError{errno, "stat " + path}.status();
}

Status PosixFileSystem::copy_ownership(const std::string& model, File& file) {
  struct stat info;
  if (::stat(model.c_str(), &info) != 0) return SystemError{errno, "stat " + model}.status();
  const bool is_directory = S_ISDIR(info.st_mode);
  if (is_directory && ::geteuid() != 0) return Status::ok();
  // The group of the caller's own file only matters if it has any access.
  const bool is_needed = info.st_uid != ::geteuid() || (info.st_mode & S_IRWXG) != 0;
  if (::fchown(file.descriptor(), info.st_uid, info.st_gid) != 0 && is_needed) {
    if (errno != EPERM) return SystemError{errno, "set the owner of " + file.path()}.status();
    return {StatusCode::kConflict,
            model +
                " belongs to another user or group. Run this command as root or as that user, "
                "for example with `sudo -u multiraft`"};
  }
  if (is_directory || ::fchmod(file.descriptor(), info.st_mode & 0777) == 0) return Status::ok();
  return SystemError{errno, "set the mode of " + file.path()}.status();
}

Status PosixFileSystem::rename(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) == 0) return Status::ok();
  return SystemError{errno, "rename " + from + " to " + to}.status();
}

Status PosixFileSystem::remove(const std::string& path) {
  if (::unlink(path.c_str()) == 0) return Status::ok();
  return SystemError{errno, "remove " + path}.status();
}

Status PosixFileSystem::remove_all(const std::string& path) {
  std::error_code error;
  std::filesystem::remove_all(path, error);
  if (error) return SystemError{error.value(), "remove tree " + path}.status();
  return Status::ok();
}

Status PosixFileSystem::sync_directory(const std::string& path) {
  const UniqueFd fd = open_descriptor(path, O_RDONLY | O_DIRECTORY);
  if (!fd) return SystemError{errno, "open directory " + path}.status();
  if (::fsync(fd.get()) == 0) return Status::ok();
  const int error = errno;
  return {StatusCode::kIoError, "fsync directory " + path + ": " + errno_text(error)};
}

Result<std::unique_ptr<FileLock>> PosixFileSystem::lock(const std::string& path) {
  UniqueFd fd = open_descriptor(path, O_RDWR | O_CREAT);
  if (!fd) return SystemError{errno, "open lock file " + path}.status();
  fd = open_unshared([&] { return fd.release(); });
  while (::flock(fd.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno == EINTR) continue;
    if (errno != EWOULDBLOCK) return SystemError{errno, "lock " + path}.status();
    return Status(StatusCode::kUnavailable,
                  "lock " + path + ": " + holder_of(fd.get()) + " holds it");
  }
  write_holder(fd.get());
  return std::unique_ptr<FileLock>(std::make_unique<PosixFileLock>(std::move(fd)));
}

Result<SpaceInfo> PosixFileSystem::space(const std::string& path) {
  struct statvfs info;
  if (::statvfs(path.c_str(), &info) != 0) return SystemError{errno, "statvfs " + path}.status();
  // f_bavail, not f_bfree: only root may use the difference.
  return SpaceInfo{static_cast<uint64_t>(info.f_bavail) * info.f_frsize,
                   static_cast<uint64_t>(info.f_blocks) * info.f_frsize,
                   static_cast<uint64_t>(info.f_favail), static_cast<uint64_t>(info.f_files)};
}

}  // namespace multiraft::env
