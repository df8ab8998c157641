#include "env/file_system.h"

#include <algorithm>

#include "env/whole_file.h"

namespace multiraft::env {
namespace {

/// A pipe or a device has no size, and may never end.
constexpr size_t kUnannouncedBytesMax = size_t{16} << 20;
/// The largest file that a node reads whole holds a copy of the registry.
constexpr size_t kWholeFileMibMax = 256;

std::string parent_of(const std::string& path) {
  const size_t slash = path.find_last_of('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

}  // namespace

Result<std::string> read_whole_file(FileSystem& fs, const std::string& path, size_t mib_max) {
  Result<std::unique_ptr<File>> file = fs.open(path, OpenMode::kRead);
  if (!file) return file.status();
  return read_whole_file(**file, mib_max);
}

Result<std::string> read_whole_file(File& file, size_t mib_max) {
  const std::string& path = file.path();
  Result<uint64_t> size = file.size();
  if (!size) return size.status();
  if (*size > mib_max << 20) {
    return Status(StatusCode::kInvalidArgument,
                  path + " is larger than " + std::to_string(mib_max) + " MiB");
  }
  const size_t bytes_max = std::min(mib_max << 20, *size + kUnannouncedBytesMax);
  // Reading one byte more than the size detects a file that grew; some files (/proc) have size 0.
  std::string content;
  size_t filled = 0;
  for (size_t capacity = std::max<size_t>(*size + 1, 512);; capacity *= 2) {
    content.resize(std::min(capacity, bytes_max + 1));
    Result<size_t> n =
        file.read_at(filled, std::span(content.data() + filled, content.size() - filled));
    if (!n) return n.status();
    filled += *n;
    if (filled < content.size()) break;
    if (filled > bytes_max) {
      return Status(StatusCode::kInvalidArgument, path + " has no end, or is larger than " +
                                                      std::to_string(bytes_max >> 20) + " MiB");
    }
  }
  content.resize(filled);
  return content;
}

Result<std::string> FileSystem::read_file(const std::string& path) {
  return read_whole_file(*this, path, kWholeFileMibMax);
}

Status FileSystem::write_file_atomically(const std::string& path, std::string_view content) {
  const std::string temporary = path + ".tmp";
  Status status = [&]() -> Status {
    Result<std::unique_ptr<File>> file = open(temporary, OpenMode::kCreate);
    if (!file) return file.status();
    // A crash may have left a longer temporary file.
    MR_RETURN_IF_ERROR((*file)->truncate(0));
    MR_RETURN_IF_ERROR((*file)->write_at(0, std::span(&content, 1)));
    MR_RETURN_IF_ERROR((*file)->sync_all());
    return rename(temporary, path);
  }();
  if (!status.is_ok()) {
    // Removing it is not essential: the next attempt overwrites it. Report the first error.
    [[maybe_unused]] const Status ignored = remove(temporary);
    return status;
  }
  return sync_directory(parent_of(path));
}

}  // namespace multiraft::env
