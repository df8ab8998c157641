#pragma once
// Limits the requests that wait in one lock queue, and divides these limits among the tenants.

#include <cstddef>
#include <cstdint>
#include <map>

#include "admission/divided_limit.h"
#include "admission/tenants.h"
#include "base/small_limits.h"
#include "multiraft/status.h"

namespace multiraft::service {

class LockWaiters {
 public:
  // These limits apply only to reservations and to requests that have to wait, so a stuck key
  // affects no other key. A range with few waiting requests is exempt from the last one.
  static constexpr size_t kPerKeyMax = 4'096;
  static constexpr size_t kPerRangeMax = 8'192;
  static constexpr size_t kPerWorkerMax = 12'288;

  void add(const admission::Tenant& tenant) {
    ++all_;
    ++by_tenant_[tenant.id()];
  }
  void remove(const admission::Tenant& tenant) {
    --all_;
    const auto counted = by_tenant_.find(tenant.id());
    if (--counted->second == 0) by_tenant_.erase(counted);
  }

  /// Decides on a request that has to wait behind so many others.
  Status admit(const admission::Tenant& tenant, size_t in_range, size_t on_key) const {
    const auto counted = by_tenant_.find(tenant.id());
    const size_t own = counted == by_tenant_.end() ? 1 : counted->second;
    const auto has_room = [own](size_t others, size_t limit) {
      return admission::DividedLimit::with_reserve_above(limit).admits(others + 1, own);
    };
    if (has_room(on_key, limit_of("waiters per key", kPerKeyMax)) &&
        has_room(in_range, limit_of("waiters per range", kPerRangeMax)) &&
        (has_room(all_, kPerWorkerMax) || in_range < kFewWaiting)) {
      return Status::ok();
    }
    tenant.count_denial(admission::Resource::kLockWaits);
    return {StatusCode::kOverloaded,
            "too many requests are waiting for locked keys: try again after a moment"};
  }

 private:
  static constexpr size_t kFewWaiting = 64;

  size_t all_ = 0;
  std::map<uint64_t, size_t> by_tenant_;
};

}  // namespace multiraft::service
