#pragma once
// A storage in memory for unit tests, whose calls can be made to fail.

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "backup/storage/storage.h"
#include "base/mutex.h"

namespace multiraft::storage {

/// Thread-safe. To give it to a function that takes ownership, pass `subdirectory(memory, "")`.
class MemoryStorage final : public Storage {
 public:
  enum class Call : uint8_t {
    kCreate,
    kAppend,
    kFinish,
    kFinished,  ///< The file is already visible, so a failure here is a lost response.
    kRead,
    kList,
    kRemove,  ///< Also for each file that remove_tree() removes.
  };
  /// Runs before each call, without a lock. If it returns an error, the call returns that error.
  using Hook = std::function<Status(Call, const std::string& name)>;

  void set_hook(Hook hook);
  /// The size of the pieces that read() passes on.
  void set_read_bytes(size_t bytes);
  /// These bypass the hook.
  std::map<std::string, std::string> files() const;
  void put(const std::string& name, std::string bytes);
  void erase(const std::string& name);

  Result<std::unique_ptr<FileWriter>> create(const std::string& name) override;
  Status read(const std::string& name, ByteSink sink) override;
  Result<Listing> list(const std::string& directory) override;
  Status remove(const std::string& name) override;
  Status remove_tree(const std::string& directory) override;
  std::string describe(const std::string& name) const override;

 private:
  class Writer;

  Status run_hook(Call call, const std::string& name) const;
  /// The names of all files below a directory, relative to it.
  std::vector<std::string> names_below(const std::string& directory) const;

  mutable Mutex mutex_;
  std::map<std::string, std::string> files_ MR_GUARDED_BY(mutex_);
  Hook hook_ MR_GUARDED_BY(mutex_);
  size_t read_bytes_ MR_GUARDED_BY(mutex_) = 4096;
};

}  // namespace multiraft::storage
