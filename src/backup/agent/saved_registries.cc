#include "backup/agent/saved_registries.h"

#include <utility>

#include "backup/source.h"
#include "registry/types.h"

namespace multiraft::agent {

RegistrySummary::RegistrySummary(const registry::RegistryView& view)
    : access_digest(registry::access_digest(view)), former_ports(view.former_ports().all()) {
  for (const registry::FenceRecord& fence : view.fences().fences) {
    if (fence.is_loss()) losses.insert(fence.id);
  }
  for (const registry::GroupRecord* group : view.groups()) {
    if (group->id != registry::kRegistryGroup && !group->range) groups.emplace(group->id, *group);
  }
}

std::shared_ptr<const RegistrySummary> SavedRegistries::find(const std::string& directory) {
  {
    const MutexLock lock(mutex_);
    if (const auto known = known_.find(directory); known != known_.end()) return known->second;
  }
  const auto inner = storage::subdirectory(storage_, directory);
  const auto source = backup::open_archive(*inner);
  if (!source) return nullptr;
  const Result<registry::RegistryView> view = (*source)->read_registry();
  if (!view) return nullptr;
  auto summary = std::make_shared<const RegistrySummary>(*view);
  const MutexLock lock(mutex_);
  known_[directory] = summary;
  return summary;
}

void SavedRegistries::add(const std::string& directory, RegistrySummary summary) {
  const MutexLock lock(mutex_);
  known_[directory] = std::make_shared<const RegistrySummary>(std::move(summary));
}

void SavedRegistries::keep_only(const std::set<std::string>& directories) {
  const MutexLock lock(mutex_);
  std::erase_if(known_, [&](const auto& entry) { return !directories.contains(entry.first); });
}

}  // namespace multiraft::agent
