#include "backup/storage/testing/memory_storage.h"

#include <set>
#include <utility>

#include "backup/storage/names.h"

namespace multiraft::storage {

class MemoryStorage::Writer final : public FileWriter {
 public:
  Writer(MemoryStorage& storage, std::string name) : storage_(storage), name_(std::move(name)) {}

  Status append(std::string_view bytes) override {
    MR_RETURN_IF_ERROR(storage_.run_hook(Call::kAppend, name_));
    content_.append(bytes);
    return Status::ok();
  }
  Status finish() override {
    MR_RETURN_IF_ERROR(storage_.run_hook(Call::kFinish, name_));
    storage_.put(name_, content_);
    return storage_.run_hook(Call::kFinished, name_);
  }

 private:
  MemoryStorage& storage_;
  const std::string name_;
  std::string content_;
};

void MemoryStorage::set_hook(Hook hook) {
  const MutexLock lock(mutex_);
  hook_ = std::move(hook);
}

void MemoryStorage::set_read_bytes(size_t bytes) {
  const MutexLock lock(mutex_);
  read_bytes_ = bytes;
}

std::map<std::string, std::string> MemoryStorage::files() const {
  const MutexLock lock(mutex_);
  return files_;
}

void MemoryStorage::put(const std::string& name, std::string bytes) {
  const MutexLock lock(mutex_);
  files_[name] = std::move(bytes);
}

void MemoryStorage::erase(const std::string& name) {
  const MutexLock lock(mutex_);
  files_.erase(name);
}

Result<std::unique_ptr<FileWriter>> MemoryStorage::create(const std::string& name) {
  MR_RETURN_IF_ERROR(check_name(name));
  MR_RETURN_IF_ERROR(run_hook(Call::kCreate, name));
  return std::unique_ptr<FileWriter>(std::make_unique<Writer>(*this, name));
}

Status MemoryStorage::read(const std::string& name, ByteSink sink) {
  MR_RETURN_IF_ERROR(run_hook(Call::kRead, name));
  std::string content;
  size_t step = 0;
  {
    const MutexLock lock(mutex_);
    const auto found = files_.find(name);
    if (found == files_.end()) return {StatusCode::kNotFound, describe(name) + " does not exist"};
    content = found->second;
    step = read_bytes_;
  }
  for (size_t at = 0; at < content.size(); at += step) {
    MR_RETURN_IF_ERROR(sink(std::string_view(content).substr(at, step)));
  }
  return Status::ok();
}

Result<Listing> MemoryStorage::list(const std::string& directory) {
  MR_RETURN_IF_ERROR(run_hook(Call::kList, directory));
  Listing listing;
  std::set<std::string> directories;
  for (const std::string& name : names_below(directory)) {
    if (const size_t slash = name.find('/'); slash != std::string::npos) {
      directories.insert(name.substr(0, slash));
    } else {
      (is_temporary_name(name) ? listing.leftovers : listing.files).push_back(name);
    }
  }
  listing.directories.assign(directories.begin(), directories.end());
  return listing;
}

Status MemoryStorage::remove(const std::string& name) {
  MR_RETURN_IF_ERROR(run_hook(Call::kRemove, name));
  erase(name);
  return Status::ok();
}

Status MemoryStorage::remove_tree(const std::string& directory) {
  for (const std::string& name : names_below(directory)) {
    MR_RETURN_IF_ERROR(remove(join_names(directory, name)));
  }
  return Status::ok();
}

std::string MemoryStorage::describe(const std::string& name) const {
  return join_names("memory", name);
}

Status MemoryStorage::run_hook(Call call, const std::string& name) const {
  Hook hook;
  {
    const MutexLock lock(mutex_);
    hook = hook_;
  }
  return hook ? hook(call, name) : Status::ok();
}

std::vector<std::string> MemoryStorage::names_below(const std::string& directory) const {
  const std::string prefix = directory.empty() ? "" : directory + "/";
  std::vector<std::string> names;
  const MutexLock lock(mutex_);
  for (auto it = files_.lower_bound(prefix); it != files_.end() && it->first.starts_with(prefix);
       ++it) {
    names.push_back(it->first.substr(prefix.size()));
  }
  return names;
}

}  // namespace multiraft::storage
