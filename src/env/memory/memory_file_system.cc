#include "env/memory/memory_file_system.h"

#include <algorithm>
#include <utility>

#include "base/mutex.h"

namespace multiraft::env {
namespace {

constexpr uint64_t kSpaceBytes = uint64_t{1} << 40;

Status missing(const std::string& action, const std::string& path) {
  return {StatusCode::kNotFound, action + " " + path + " in memory: No such file or directory"};
}

}  // namespace

struct MemoryFileSystem::Content {
  Mutex mutex;
  std::string bytes MR_GUARDED_BY(mutex);
};

class MemoryFileSystem::OpenFile final : public File {
 public:
  OpenFile(std::string path, std::shared_ptr<Content> content)
      : path_(std::move(path)), content_(std::move(content)) {}

  Result<size_t> read_at(uint64_t offset, std::span<char> buffer) override {
    const MutexLock lock(content_->mutex);
    if (offset >= content_->bytes.size()) return size_t{0};
    return content_->bytes.copy(buffer.data(), buffer.size(), offset);
  }
  Status write_at(uint64_t offset, std::span<const std::string_view> parts) override {
    const MutexLock lock(content_->mutex);
    for (const std::string_view part : parts) {
      std::ranges::copy(part, room_at(offset, part.size()));
      offset += part.size();
    }
    return Status::ok();
  }
  Status zero(uint64_t offset, uint64_t size) override {
    const MutexLock lock(content_->mutex);
    std::fill_n(room_at(offset, size), size, '\0');
    return Status::ok();
  }
  Status truncate(uint64_t size) override {
    const MutexLock lock(content_->mutex);
    content_->bytes.resize(size);
    return Status::ok();
  }
  Result<uint64_t> size() override {
    const MutexLock lock(content_->mutex);
    return uint64_t{content_->bytes.size()};
  }
  Status sync_data() override { return Status::ok(); }
  Status sync_all() override { return Status::ok(); }
  const std::string& path() const override { return path_; }
  int descriptor() const override { return -1; }

 private:
  char* room_at(uint64_t offset, uint64_t size) MR_REQUIRES(content_->mutex) {
    std::string& bytes = content_->bytes;
    if (bytes.size() < offset + size) bytes.resize(offset + size);
    return bytes.data() + offset;
  }

  const std::string path_;
  const std::shared_ptr<Content> content_;
};

bool MemoryFileSystem::is_directory(const std::string& path) const {
  const auto found = names_.find(path);
  return path.empty() || path == "." || path == "/" || (found != names_.end() && !found->second);
}

bool MemoryFileSystem::has_parent(const std::string& path) const {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos || is_directory(path.substr(0, slash));
}

Result<std::unique_ptr<File>> MemoryFileSystem::open(const std::string& path, OpenMode mode, bool) {
  const MutexLock lock(mutex_);
  auto found = names_.find(path);
  if (found == names_.end()) {
    const bool creates = mode == OpenMode::kCreate || mode == OpenMode::kCreateNew;
    if (!creates || !has_parent(path)) return missing("open", path);
    found = names_.emplace(path, std::make_shared<Content>()).first;
  } else if (mode == OpenMode::kCreateNew || !found->second) {
    return Status(StatusCode::kAlreadyExists, "open " + path + " in memory: File exists");
  }
  return std::unique_ptr<File>(std::make_unique<OpenFile>(path, found->second));
}

Status MemoryFileSystem::create_directories(const std::string& path) {
  const MutexLock lock(mutex_);
  for (size_t end = 0; end != std::string::npos;) {
    end = path.find('/', end + 1);
    if (names_.try_emplace(path.substr(0, end)).first->second) {
      return {StatusCode::kIoError, "create " + path + " in memory: Not a directory"};
    }
  }
  return Status::ok();
}

Result<std::vector<std::string>> MemoryFileSystem::list(const std::string& path) {
  const MutexLock lock(mutex_);
  if (!is_directory(path)) return missing("list", path);
  const std::string prefix = path + "/";
  std::vector<std::string> names;
  for (auto it = names_.lower_bound(prefix); it != names_.end() && it->first.starts_with(prefix);
       ++it) {
    std::string name = it->first.substr(prefix.size());
    if (name.find('/') == std::string::npos) names.push_back(std::move(name));
  }
  return names;
}

Result<bool> MemoryFileSystem::exists(const std::string& path) {
  const MutexLock lock(mutex_);
  return names_.contains(path);
}

Status MemoryFileSystem::rename(const std::string& from, const std::string& to) {
  const MutexLock lock(mutex_);
  if (is_directory(from) || is_directory(to)) {
    return {StatusCode::kIoError, "rename " + from + " to " + to + " in memory: Is a directory"};
  }
  if (!names_.contains(from)) return missing("rename", from);
  if (!has_parent(to)) return missing("rename to", to);
  std::shared_ptr<Content> content = std::move(names_.extract(from).mapped());
  names_[to] = std::move(content);
  return Status::ok();
}

Status MemoryFileSystem::remove(const std::string& path) {
  const MutexLock lock(mutex_);
  if (is_directory(path)) {
    return {StatusCode::kIoError, "remove " + path + " in memory: Is a directory"};
  }
  return names_.erase(path) == 1 ? Status::ok() : missing("remove", path);
}

Status MemoryFileSystem::remove_all(const std::string& path) {
  const MutexLock lock(mutex_);
  const std::string prefix = path + "/";
  std::erase_if(names_, [&](const auto& entry) {
    return entry.first == path || entry.first.starts_with(prefix);
  });
  return Status::ok();
}

Status MemoryFileSystem::sync_directory(const std::string& path) {
  const MutexLock lock(mutex_);
  return is_directory(path) ? Status::ok() : missing("sync", path);
}

Result<std::unique_ptr<FileLock>> MemoryFileSystem::lock(const std::string&) {
  return std::make_unique<FileLock>();
}

Result<SpaceInfo> MemoryFileSystem::space(const std::string&) {
  return SpaceInfo{.free_bytes = kSpaceBytes, .total_bytes = 0};
}

}  // namespace multiraft::env
