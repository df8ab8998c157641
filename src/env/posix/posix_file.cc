#include "env/posix/posix_file.h"

#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/vfs.h>

#include <array>
#include <cerrno>
#include <limits>

#include "env/posix/errno_text.h"

namespace multiraft::env {
namespace {

/// Far below the kernel's limit of 1024 (IOV_MAX), so that the array fits on the stack.
constexpr size_t kPartsPerWrite = 64;
constexpr size_t kZeroBytes = 64 * 1024;
/// Aligned for O_DIRECT. Not const, so that it is in .bss and not in the binary; never written to.
alignas(4096) char zeros[kZeroBytes];

std::string at(const char* call, const std::string& path, uint64_t offset, uint64_t size) {
  return std::string(call) + " " + path + " at offset " + std::to_string(offset) + " (" +
         std::to_string(size) + " bytes)";
}

/// On btrfs, zeros are compressed and later writes go to new blocks, so the zeros would reserve
/// nothing. The flag takes effect only for an empty file. If it is refused, the file still works.
void disable_copy_on_write(int fd) {
  struct statfs system;
  int flags = 0;
  if (::fstatfs(fd, &system) != 0 || system.f_type != BTRFS_SUPER_MAGIC) return;
  if (::ioctl(fd, FS_IOC_GETFLAGS, &flags) != 0) return;
  // An inherited request for compression contradicts the flag, and must be removed first.
  flags &= ~FS_COMPR_FL;
  (void)::ioctl(fd, FS_IOC_SETFLAGS, &flags);
  flags |= FS_NOCOW_FL;
  (void)::ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

/// off_t is signed: a larger offset would look like an error or like another position.
bool representable(uint64_t offset, uint64_t size) {
  constexpr auto kMax = static_cast<uint64_t>(std::numeric_limits<off_t>::max());
  return offset <= kMax && size <= kMax - offset;
}

/// Fills `vector` with the first parts, without the `skip` bytes of the first one that are written
/// already. Returns how many elements it has used.
int gather(std::span<const std::string_view> parts, size_t skip, std::span<iovec> vector) {
  size_t count = 0;
  for (size_t i = 0; i < parts.size() && count < vector.size(); ++i) {
    const std::string_view rest = parts[i].substr(i == 0 ? skip : 0);
    if (!rest.empty()) vector[count++] = {const_cast<char*>(rest.data()), rest.size()};
  }
  return static_cast<int>(count);
}

}  // namespace

Result<size_t> PosixFile::read_at(uint64_t offset, std::span<char> buffer) {
  if (!representable(offset, buffer.size())) {
    return Status(StatusCode::kInvalidArgument,
                  at("read", path_, offset, buffer.size()) + ": past the largest offset");
  }
  size_t filled = 0;
  while (filled < buffer.size()) {
    ssize_t n = ::pread(fd_.get(), buffer.data() + filled, buffer.size() - filled,
                        static_cast<off_t>(offset + filled));
    // A pipe, such as -config <(...), has no offsets. Whole files are read from start to end.
    if (n < 0 && errno == ESPIPE) {
      n = ::read(fd_.get(), buffer.data() + filled, buffer.size() - filled);
    }
    if (n == 0) break;
    if (n > 0) {
      filled += static_cast<size_t>(n);
    } else if (errno != EINTR) {
      return SystemError{errno, at("read", path_, offset + filled, buffer.size() - filled)}
          .status();
    }
  }
  return filled;
}

Status PosixFile::write_at(uint64_t offset, std::span<const std::string_view> parts) {
  MR_RETURN_IF_ERROR(refuse_after_failed_sync());
  uint64_t left = 0;
  for (const std::string_view part : parts) left += part.size();
  if (!representable(offset, left)) {
    return {StatusCode::kInvalidArgument,
            at("write", path_, offset, left) + ": past the largest offset"};
  }
  size_t written = 0;  // From the beginning of `parts`.
  std::array<iovec, kPartsPerWrite> vector;
  while (left > 0) {
    while (written >= parts.front().size()) {
      written -= parts.front().size();
      parts = parts.subspan(1);
    }
    const int count = gather(parts, written, vector);
    const ssize_t n = ::pwritev(fd_.get(), vector.data(), count, static_cast<off_t>(offset));
    if (n < 0) {
      if (errno == EINTR) continue;
      return SystemError{errno, at("write", path_, offset, left)}.status();
    }
    // Disks do not return 0; repeating the call could loop forever.
    if (n == 0) return SystemError{EIO, at("write", path_, offset, left)}.status();
    written += static_cast<size_t>(n);
    offset += static_cast<uint64_t>(n);
    left -= static_cast<uint64_t>(n);
  }
  return Status::ok();
}

Status PosixFile::check_sync(int result, const char* call) {
  if (result == 0) return Status::ok();
  const int error = errno;
  sync_failed_.store(true, std::memory_order_relaxed);
  // Never kNoSpace, even for ENOSPC, because callers free space and try again after that code.
  return {StatusCode::kIoError, std::string(call) + " " + path_ + ": " + errno_text(error)};
}

Status PosixFile::refuse_after_failed_sync() const {
  if (!sync_failed_.load(std::memory_order_relaxed)) return Status::ok();
  return {StatusCode::kIoError, path_ + ": an earlier sync of this file failed"};
}

Status PosixFile::sync_data() {
  MR_RETURN_IF_ERROR(refuse_after_failed_sync());
  return check_sync(::fdatasync(fd_.get()), "fdatasync");
}

Status PosixFile::sync_all() {
  MR_RETURN_IF_ERROR(refuse_after_failed_sync());
  return check_sync(::fsync(fd_.get()), "fsync");
}

Status PosixFile::truncate(uint64_t size) {
  MR_RETURN_IF_ERROR(refuse_after_failed_sync());
  if (!representable(0, size)) {
    return {StatusCode::kInvalidArgument, "truncate " + path_ + ": past the largest offset"};
  }
  while (::ftruncate(fd_.get(), static_cast<off_t>(size)) != 0) {
    if (errno != EINTR) {
      return SystemError{errno, "truncate " + path_ + " to " + std::to_string(size) + " bytes"}
          .status();
    }
  }
  return Status::ok();
}

Status PosixFile::zero(uint64_t offset, uint64_t size) {
  constexpr size_t kParts = 16;
  if (offset == 0) disable_copy_on_write(fd_.get());
  while (size > 0) {
    std::array<std::string_view, kParts> parts;
    uint64_t n = 0;
    for (std::string_view& part : parts) {
      part = std::string_view(zeros, size - n < kZeroBytes ? size - n : kZeroBytes);
      n += part.size();
    }
    MR_RETURN_IF_ERROR(write_at(offset, parts));
    offset += n;
    size -= n;
  }
  return Status::ok();
}

Result<uint64_t> PosixFile::size() {
  struct stat info;
  if (::fstat(fd_.get(), &info) != 0) return SystemError{errno, "stat " + path_}.status();
  return static_cast<uint64_t>(info.st_size);
}

}  // namespace multiraft::env
