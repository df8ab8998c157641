#include "admission/tenants.h"

namespace multiraft::admission {

std::shared_ptr<Tenant> Tenants::find(const std::string& name) {
  const MutexLock lock(mutex_);
  if (tenants_.size() >= prune_at_) {
    std::erase_if(tenants_, [](const auto& entry) { return entry.second.expired(); });
    prune_at_ = kLabelsMax + 2 * tenants_.size();
  }
  std::weak_ptr<Tenant>& known = tenants_[name];
  if (std::shared_ptr<Tenant> tenant = known.lock()) return tenant;
  const bool has_label = labels_.size() < kLabelsMax || labels_.contains(name);
  std::shared_ptr<Usage>& usage = labels_[has_label ? name : "other"];
  if (usage == nullptr) usage = std::make_shared<Usage>();
  auto tenant = std::make_shared<Tenant>(++last_id_, name, usage);
  known = tenant;
  return tenant;
}

std::vector<TenantStats> Tenants::stats() const {
  const MutexLock lock(mutex_);
  std::vector<TenantStats> all;
  for (const auto& [label, usage] : labels_) {
    TenantStats& stats = all.emplace_back(TenantStats{label, usage->memory_bytes});
    for (size_t i = 0; i < stats.denials.size(); ++i) stats.denials[i] = usage->denials[i];
    stats.paced_writes = usage->paced_writes;
    stats.paced_ns = usage->paced_ns;
  }
  return all;
}

}  // namespace multiraft::admission
