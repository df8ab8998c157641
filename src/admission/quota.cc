#include "admission/quota.h"

#include <absl/container/flat_hash_map.h>

#include <cstdint>

#include "base/assert.h"
#include "base/mutex.h"

namespace multiraft::admission {

struct Quota::Counts {
  explicit Counts(DividedLimit its_limit) : limit(its_limit) {}

  bool admits(const Tenant& tenant, size_t count) const MR_REQUIRES(mutex) {
    const auto own = by_tenant.find(tenant.id());
    return limit.admits(used + count, count + (own == by_tenant.end() ? 0 : own->second));
  }

  const DividedLimit limit;
  Mutex mutex;
  size_t used MR_GUARDED_BY(mutex) = 0;
  absl::flat_hash_map<uint64_t, size_t> by_tenant MR_GUARDED_BY(mutex);  ///< No count is 0.
};

Quota::Places& Quota::Places::operator=(Places&& other) noexcept {
  if (this == &other) return *this;
  release();
  counts_ = std::move(other.counts_);
  tenant_ = std::move(other.tenant_);
  count_ = other.count_;
  return *this;
}

void Quota::Places::release() {
  if (counts_ == nullptr || count_ == 0) return;
  const MutexLock lock(counts_->mutex);
  const auto own = counts_->by_tenant.find(tenant_->id());
  MR_ASSERT(own != counts_->by_tenant.end());
  counts_->used -= count_;
  own->second -= count_;
  if (own->second == 0) counts_->by_tenant.erase(own);
}

Quota::Quota(DividedLimit limit, Resource resource)
    : counts_(std::make_shared<Counts>(limit)), resource_(resource) {}

Quota::Places Quota::take(const Account& account, size_t count) {
  const Tenant& tenant = account.tenant();
  if (count > 0) {
    const MutexLock lock(counts_->mutex);
    if (!counts_->admits(tenant, count)) {
      tenant.count_denial(resource_);
      return {};
    }
    counts_->used += count;
    counts_->by_tenant[tenant.id()] += count;
  }
  Places places;
  places.counts_ = counts_;
  places.tenant_ = {account.memory(), &tenant};
  places.count_ = count;
  return places;
}

std::shared_ptr<const void> Quota::take_shared(const Account& account) {
  Places place = take(account);
  return place ? std::make_shared<const Places>(std::move(place)) : nullptr;
}

bool Quota::has_room_for(const Account& account) const {
  const MutexLock lock(counts_->mutex);
  return counts_->admits(account.tenant(), 1);
}

size_t Quota::used() const {
  const MutexLock lock(counts_->mutex);
  return counts_->used;
}

}  // namespace multiraft::admission
