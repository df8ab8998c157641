#pragma once
// What the registries of bases and sets say about access and groups. They never change, so the
// rounds that only look for changes need not read them again.

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "backup/storage/storage.h"
#include "base/mutex.h"
#include "registry/view.h"

namespace multiraft::agent {

struct RegistrySummary {
  explicit RegistrySummary(const registry::RegistryView& view);

  uint64_t access_digest = 0;
  std::vector<uint32_t> former_ports;
  std::set<uint64_t> losses;                        ///< The ids of the fences around lost keys.
  std::map<GroupId, registry::GroupRecord> groups;  ///< The explicit groups and stores.
};

/// Any thread may use it.
class SavedRegistries {
 public:
  /// `storage` outlives it.
  explicit SavedRegistries(storage::Storage& storage) : storage_(storage) {}

  /// Null if it cannot be read. May block.
  std::shared_ptr<const RegistrySummary> find(const std::string& directory);
  void add(const std::string& directory, RegistrySummary summary);
  void keep_only(const std::set<std::string>& directories);

 private:
  storage::Storage& storage_;
  Mutex mutex_;
  std::map<std::string, std::shared_ptr<const RegistrySummary>> known_ MR_GUARDED_BY(mutex_);
};

}  // namespace multiraft::agent
