#pragma once
// Limits how long the reservations of one tenant delay the requests of a range without ending in a
// commit. A client that stalls or disappears therefore costs others little, however often it does.

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

#include "admission/share.h"
#include "env/clock.h"
#include "multiraft/types.h"

namespace multiraft::service {

class WasteShares {
 public:
  /// On average, a tenant may waste one part in so many of the time, and this much at once.
  static constexpr int64_t kShare = 4;
  static constexpr int64_t kBurstNs = 2 * env::kSecond;

  bool has_time(GroupId range, const admission::Tenant& tenant, env::MonotonicTime now) const {
    const auto found = paid_at_.find({range, &tenant});
    return found == paid_at_.end() || found->second - now < kShare * kBurstNs;
  }
  void charge(GroupId range, const admission::Tenant& tenant, int64_t wasted_ns,
              env::MonotonicTime now) {
    if (paid_at_.size() > sweep_at_) {
      std::erase_if(paid_at_, [now](const auto& debt) { return debt.second <= now; });
      sweep_at_ = 2 * paid_at_.size();
    }
    env::MonotonicTime& paid_at = paid_at_.try_emplace({range, &tenant}, now).first->second;
    // Reservations that are wasted at the same time must not add up to a debt of minutes.
    paid_at = std::min(std::max(paid_at, now) + kShare * wasted_ns, now + 2 * kShare * kBurstNs);
  }

 private:
  /// When the waste so far will be within the share. The tenants are only compared.
  std::map<std::pair<GroupId, const admission::Tenant*>, env::MonotonicTime> paid_at_;
  size_t sweep_at_ = 0;
};

}  // namespace multiraft::service
