// A storage in a local directory.

#include <algorithm>
#include <span>
#include <utility>

#include "backup/storage/names.h"
#include "backup/storage/parts.h"
#include "backup/storage/storage.h"
#include "base/assert.h"
#include "base/mutex.h"
#include "env/check_close.h"
#include "env/inherit_owner.h"

namespace multiraft::storage {
namespace {

constexpr size_t kReadBytes = size_t{256} << 10;
constexpr std::string_view kLostAndFound = "lost+found";

std::string parent_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

/// The file system has no status code for a lack of rights.
Status with_remedy(const Status& status) {
  if (!status.message().ends_with("Permission denied")) return status;
  return {status.code(), status.message() +
                             ". Run the command as the owner of the backup. If only some of its "
                             "files belong to another user, correct that with chown -R"};
}

class DirectoryWriter final : public FileWriter {
 public:
  DirectoryWriter(env::FileSystem& fs, std::unique_ptr<env::File> file, std::string path)
      : fs_(fs), file_(std::move(file)), temporary_path_(file_->path()), path_(std::move(path)) {}
  ~DirectoryWriter() override {
    file_.reset();
    // If this fails, the file is listed as a leftover.
    if (!is_renamed_) (void)fs_.remove(temporary_path_);
  }

  Status append(std::string_view bytes) override {
    MR_ASSERT(!is_renamed_);
    if (failure_) failure_ = file_->write_at(size_, std::span(&bytes, 1));
    size_ += bytes.size();
    return failure_;
  }

  Status finish() override {
    MR_ASSERT(!is_renamed_);
    if (failure_) failure_ = file_->sync_all();
    if (failure_) failure_ = env::check_close(file_->descriptor(), temporary_path_);
    file_.reset();
    if (failure_) failure_ = fs_.rename(temporary_path_, path_);
    MR_RETURN_IF_ERROR(failure_);
    is_renamed_ = true;
    return fs_.sync_directory(parent_of(path_));
  }

 private:
  env::FileSystem& fs_;
  std::unique_ptr<env::File> file_;  ///< Null once finish() has been called.
  const std::string temporary_path_;
  const std::string path_;
  uint64_t size_ = 0;
  Status failure_;  ///< After a failure, the file must not become visible.
  bool is_renamed_ = false;
};

class Directory final : public Storage {
 public:
  Directory(env::Environment& env, std::string path)
      : env_(env), fs_(env.file_system()), path_(std::move(path)) {}

  Result<std::unique_ptr<FileWriter>> create(const std::string& name) override {
    MR_RETURN_IF_ERROR(check_name(name));
    const std::string path = describe(name);
    {
      const MutexLock lock(creation_mutex_);
      MR_RETURN_IF_ERROR(with_remedy(create_durably(parent_of(path))));
    }
    auto file = fs_.open(temporary_name(path, env_.random_u64()), env::OpenMode::kCreateNew);
    if (!file) return with_remedy(file.status());
    env::inherit_owner((*file)->descriptor(), (*file)->path());
    return std::unique_ptr<FileWriter>(
        std::make_unique<DirectoryWriter>(fs_, std::move(*file), path));
  }

  Status read(const std::string& name, ByteSink sink) override {
    MR_RETURN_IF_ERROR(check_name(name));
    auto file = fs_.open(describe(name), env::OpenMode::kRead);
    if (!file) return with_remedy(file.status());
    std::string buffer(kReadBytes, '\0');
    for (uint64_t offset = 0;; offset += kReadBytes) {
      const Result<size_t> size = (*file)->read_at(offset, buffer);
      if (!size) return size.status();
      if (*size > 0) MR_RETURN_IF_ERROR(sink(std::string_view(buffer.data(), *size)));
      if (*size < kReadBytes) return Status::ok();
    }
  }

  Result<Listing> list(const std::string& directory) override {
    auto names = entries_of(directory);
    if (!names) return names.status();
    std::ranges::sort(*names);
    Listing listing;
    for (std::string& name : *names) {
      const std::string path = describe(join_names(directory, name));
      const Result<bool> has_entries = is_directory(path);
      if (!has_entries) return has_entries.status();
      if (*has_entries) {
        listing.directories.push_back(std::move(name));
        continue;
      }
      // This skips dangling links, and files that were renamed or removed meanwhile.
      const Result<bool> exists = fs_.exists(path);
      if (!exists) return exists.status();
      if (!*exists) continue;
      (is_temporary_name(name) ? listing.leftovers : listing.files).push_back(std::move(name));
    }
    return listing;
  }

  Status remove(const std::string& name) override {
    MR_RETURN_IF_ERROR(check_name(name));
    const std::string path = describe(name);
    const Status status = fs_.remove(path);
    if (!status) return status.code() == StatusCode::kNotFound ? Status::ok() : status;
    // Callers remove a list of files before the files. A crash must not reverse that order.
    return fs_.sync_directory(parent_of(path));
  }

  Status remove_tree(const std::string& directory) override {
    if (!directory.empty()) {
      MR_RETURN_IF_ERROR(check_name(directory));
      return fs_.remove_all(describe(directory));
    }
    // The top directory stays, because it may be a mount point or a link.
    auto names = entries_of("");
    if (!names) return names.status();
    for (const std::string& name : *names) MR_RETURN_IF_ERROR(fs_.remove_all(describe(name)));
    return Status::ok();
  }

  std::string describe(const std::string& name) const override { return join_names(path_, name); }

 private:
  Result<std::vector<std::string>> entries_of(const std::string& directory) {
    if (!directory.empty()) MR_RETURN_IF_ERROR(check_name(directory));
    auto names = fs_.list(describe(directory));
    if (names.status().code() == StatusCode::kNotFound) return std::vector<std::string>();
    if (!names) return with_remedy(names.status());
    std::erase(*names, kLostAndFound);
    return names;
  }

  Result<bool> is_directory(const std::string& path) {
    const auto entries = fs_.list(path);
    if (entries.status().code() == StatusCode::kOverloaded) return entries.status();
    // A directory of another user cannot be listed, but unlike a file it also refuses a lookup.
    return entries.is_ok() || !fs_.exists(path + "/.").is_ok();
  }

  Status create_durably(const std::string& path) MR_REQUIRES(creation_mutex_) {
    const std::string parent = parent_of(path);
    if (parent == path) return Status::ok();
    const Result<bool> exists = fs_.exists(path);
    if (!exists || *exists) return exists.status();
    MR_RETURN_IF_ERROR(create_durably(parent));
    MR_RETURN_IF_ERROR(fs_.create_directories(path));
    // A new location belongs to its creator, wherever it is.
    if (path.size() > path_.size()) {
      const auto created = fs_.open(path, env::OpenMode::kRead);
      if (created) env::inherit_owner((*created)->descriptor(), path);
    }
    return fs_.sync_directory(parent);
  }

  env::Environment& env_;
  env::FileSystem& fs_;
  const std::string path_;
  /// Keeps a thread from using a directory that another has created, but not yet synced.
  Mutex creation_mutex_;
};

}  // namespace

std::unique_ptr<Storage> open_directory(env::Environment& env, std::string path) {
  MR_ASSERT(!path.empty());
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
  return with_parts(env, std::make_unique<Directory>(env, std::move(path)), {.splits = false});
}

}  // namespace multiraft::storage
